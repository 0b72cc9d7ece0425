"""The forecast for a cluster with corolistener: its own decision code runs in coroctl.sim, from the reported state."""
