"""Watches a running lab from outside its nodes (`checker.Checker`): which node holds the cluster address, which answers
for it, where the service runs, where the shared disk is mounted, and which terms there were. It also asks
the service as a client does (`client.Client`). The checker changes nothing that it watches, and knows nothing of how
the nodes decide.
"""
