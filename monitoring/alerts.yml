# Alert rules for Prometheus. `coroctl metrics` on each node provides the data.
groups:
  - name: coroctl
    rules:
      - alert: CorosyncNoQuorum
        expr: ha_cluster_corosync_quorate == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum"
          description: "Run coroctl on that node: its first lines show which nodes are offline, and what to do."
      - alert: CorosyncNobodyServes
        expr: max by (job) (coroctl_master) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "no node holds the virtual IP"
          description: "coroctl check -v on any node shows why."
      - alert: CorosyncNoReserve
        expr: coroctl_nodes_that_may_fail == 0 and ha_cluster_corosync_quorate == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one more node failure stops the cluster of {{ $labels.instance }}"
          description: "Bring the offline nodes back."
      - alert: CorosyncLinkDown
        expr: coroctl_link_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.node }} is down"
          description: "coroctl links shows every link with both addresses."
      - alert: CorosyncLinkFlaps
        expr: increase(coroctl_link_failures_total[10m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.node }} keeps failing"
          description: "Check the cable, the switch port and the load of both nodes."
      - alert: CoroctlAlarm
        expr: sum by (instance, code) (coroctl_alarms{severity="critical"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.code }}"
          description: "coroctl check -v on that node shows what to do."
