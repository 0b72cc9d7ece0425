"""The lab on a Debian 13 root with cgroup v2 alone, and with coroctl from its .deb."""
