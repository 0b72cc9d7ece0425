"""The VM core: decides which VM runs on which node, and who may start it. Pure, like the lease core beside it.

Call `core.step(state, input) -> (state, actions)`. vm-rules.md has the rules (I1-I6, M1-M12, D1-D5). The VM core
knows only those facts of the lease that facts.py collects.
"""
