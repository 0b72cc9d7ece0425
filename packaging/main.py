"""Becomes ``__main__.py`` of coroctl.pyz. It must parse on any Python, to report the required version."""

import sys
from zipimport import zipimporter

_OLD_PYTHON = """\
coroctl needs Python 3.11 or newer, and this is %d.%d. Either
  - install a newer Python beside it (such as the package python3.11), and run: python3.11 %s
  - or run coroctl --host NODE on a workstation; the node then needs no Python."""

if sys.version_info < (3, 11):  # noqa: UP036
    sys.exit(_OLD_PYTHON % (sys.version_info[0], sys.version_info[1], sys.argv[0]))


def _get_filename(self, name):  # noqa: ANN001, ANN202 - Python 2 has no annotations
    """Return a module's path. The standard method reads the whole module for this, and again to import it."""
    file = "/__init__.py" if self.is_package(name) else ".py"
    return self.archive + "/" + self.prefix + name.rpartition(".")[2] + file


zipimporter.get_filename = _get_filename

from coroctl.cli.main import main  # noqa: E402

sys.exit(main())
