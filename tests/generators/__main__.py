"""``make generate``: rewrites the generated files that are out of date, and prints their names."""

from pathlib import Path

from tests.generators import (
    alarm_reference,
    bindings_reference,
    command_man_pages,
    command_reference,
    completions,
    configuration_man_page,
    json_reference,
    key_reference,
)

TOP = Path(__file__).parents[2]
GENERATORS = (
    alarm_reference,
    bindings_reference,
    command_man_pages,
    command_reference,
    completions,
    configuration_man_page,
    json_reference,
    key_reference,
)


def find_outdated_files(generator) -> dict[Path, str]:
    """Return the right text of each file of a generator that is missing or has another text."""
    files = generator.generate_files()
    return {path: text for path, text in files.items() if not path.exists() or path.read_text() != text}


def rewrite_files() -> None:
    for generator in GENERATORS:
        for path, text in find_outdated_files(generator).items():
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)
            print(f"wrote {path.relative_to(TOP)}")


if __name__ == "__main__":
    rewrite_files()
