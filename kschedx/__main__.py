"""The entry point of `kschedx` and of `python -m kschedx`."""

import os
import sys
from contextlib import suppress

from kschedx import __version__


def main() -> None:
    """Run the command line. A lone `--version` is answered without loading typer."""
    if sys.argv[1:] == ["--version"]:
        with suppress(OSError):  # the usual way reports it
            os.write(1, f"kschedx {__version__}\n".encode())
            return
    from kschedx.cli import garbage_collection

    garbage_collection.pause_until_read()  # before the imports, which make many objects too
    from kschedx.cli.main import run_and_exit

    run_and_exit()


if __name__ == "__main__":
    main()
