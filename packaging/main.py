"""Becomes ``__main__.py`` of coroctl.pyz. It must parse on any Python, to report the required version."""

import sys
from zipimport import zipimporter

if sys.version_info < (3, 11):  # noqa: UP036
    sys.exit("coroctl needs Python 3.11 or newer, and this is %d.%d" % sys.version_info[:2])  # noqa: UP031


def _get_filename(self, name):  # noqa: ANN001, ANN202 - Python 2 has no annotations
    """Return a module's path. The standard method reads the whole module for this, and again to import it."""
    file = "/__init__.py" if self.is_package(name) else ".py"
    return self.archive + "/" + self.prefix + name.rpartition(".")[2] + file


zipimporter.get_filename = _get_filename

from coroctl.cli.main import main  # noqa: E402

sys.exit(main())
