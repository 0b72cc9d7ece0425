# scripts/package gives the names in lower case. %%{tree} is what the .deb installs, too; it is packed as it is.
%global __os_install_post %{nil}
%global _binary_payload w7.xzdio
%global _build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm

Name: coroctl
Version: %{its_version}
Release: 1
Summary: Console and failover daemon for corosync clusters
License: Apache-2.0 AND MIT AND BSD-2-Clause AND PSF-2.0
Packager: %{maintainer}
%{?homepage:URL: %{homepage}}
BuildArch: noarch
AutoReqProv: no

# Python packages are named differently in each distribution. These, which rpm derives from the modules, are the same in all.
%define any_python() (python3.11dist(%1) or python3.12dist(%1) or python3.13dist(%1) or python3.14dist(%1) or python3.15dist(%1))
Requires: %{any_python cryptography}
Requires: (iproute or iproute2)
Requires: nftables
Requires: procps
Requires: systemd
Requires(posttrans): %{any_python cryptography}
Requires(posttrans): systemd
Recommends: %{any_python psutil}
Recommends: iputils
Recommends: logrotate
# Not python3-libvirt by name: on EL 9 that is for Python 3.9, which cannot run coroctl.
Suggests: %{any_python libvirt-python}
Suggests: qemu-img
Enhances: corosync

%description
coroctl shows a corosync cluster live in a terminal: nodes, quorum, links with
their latency, alarms, and logs. It runs on any corosync cluster.

corolistener, its daemon, provides high availability for a virtual IP and a
service, with automatic failover. Installation does not start it.

%install
cp -a %{tree}/. %{buildroot}

# Runs after the old release's files are removed, so that the daemon never starts with a mix of both.
%posttrans -f %{scripts}/post
%preun -f %{scripts}/preun
%postun -f %{scripts}/postun
# Another Python, or its cryptography: at the end of a transaction, rpm 4.18 compares only names of folders.
%transfiletriggerin -f %{scripts}/trigger -- /usr/lib64/python3.
%transfiletriggerpostun -f %{scripts}/trigger -- /usr/lib64/python3.

%files -f %{scripts}/files
/usr/share/coroctl
%ghost /usr/libexec/coroctl-python
%license /usr/share/licenses/coroctl
/usr/share/doc/coroctl

%changelog
* %{day} %{maintainer} - %{its_version}-1
- /usr/share/doc/coroctl/NEWS.md.gz says what has changed.
