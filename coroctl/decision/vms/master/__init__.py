"""The lease holder's part of the VM core: operators' requests, recovery of dead nodes, and placement of VMs.

The holder is the master, or a coordinator other than a witness (`Facts.may_lead`).
"""
