"""Drain and resume a node of Pacemaker or Proxmox VE through their own commands, and follow what they do."""
