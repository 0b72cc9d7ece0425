"""Random schedules whose faults are aimed at the present master, and at changes in progress."""
