# Patroni reads all .yml files of this folder. The passwords are in secrets.yml.
scope: "@CLUSTER_NAME@"
name: "@NODE_NAME@"

restapi:
  listen: 0.0.0.0:8008
  connect_address: @NODE_ADDRESS@:8008

etcd3:
  hosts: @ETCD_HOSTS@
  protocol: https
  cacert: /etc/coroctl-patroni/etcd.crt
  cert: /etc/coroctl-patroni/etcd.crt
  key: /etc/coroctl-patroni/etcd.key

# This section applies only when the database is created. Later, use patronictl edit-config.
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 5
    retry_timeout: 5
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
      pg_hba:
        - local all all peer
        - host all all samenet scram-sha-256
        - host replication replicator samenet scram-sha-256
  initdb:
    - encoding: UTF8
    - data-checksums

postgresql:
  listen: 0.0.0.0:5432
  connect_address: @NODE_ADDRESS@:5432
  data_dir: /var/lib/coroctl-patroni/data
  pgpass: /var/lib/coroctl-patroni/pgpass
  bin_dir: /usr/lib/postgresql/@POSTGRESQL_VERSION@/bin
  use_unix_socket: true
  parameters:
    unix_socket_directories: /run/postgresql

tags:
  # True on a node with prio 0, which cannot have the virtual IP.
  nofailover: @NEVER_PRIMARY@
  nosync: @NEVER_PRIMARY@
