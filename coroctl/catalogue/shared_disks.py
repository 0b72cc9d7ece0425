"""The texts in which corolistener reports trouble with a shared disk.

Heartbeats and events have no codes for these cases, so the alarms' advice and `coroctl why` recognize them by these
words. Stored logs keep the wording of their release, so add a new phrase rather than changing one.
"""

from __future__ import annotations

from typing import Final

DISK_HAS_FAILED: Final = "has failed: input/output error"

CANNOT_BE_UNMOUNTED: Final = "cannot be unmounted"
IS_NOT_UNMOUNTED: Final = "is not unmounted"
IS_STILL_MOUNTED: Final = "is still mounted"
IS_STILL_IN_USE: Final = "is still in use"
UNMOUNT_OBSTACLES: Final = (CANNOT_BE_UNMOUNTED, IS_NOT_UNMOUNTED, IS_STILL_MOUNTED, IS_STILL_IN_USE)
"""Each of these follows the name of the mount unit."""
