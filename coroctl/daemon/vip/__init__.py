"""The virtual IP: its device, its dead-man, its announcements, and conflicts."""
