"""The entry point of `kschedx` and of `python -m kschedx`.

The command line is imported only inside `main`, so that `kschedx --version` starts fast.
"""

# ruff: noqa: PLC0415

import os
import sys
from contextlib import suppress

from kschedx import __version__


def main() -> None:
    """Run the command line. A lone `--version` is answered without loading typer."""
    if sys.argv[1:] == ["--version"]:
        # If the write fails, go on to the full command line, which reports the error.
        with suppress(OSError):
            os.write(1, f"kschedx {__version__}\n".encode())
            return
    if "KSCHEDX_SHELL" in os.environ:
        from kschedx.cli.shell.client import hand_over

        hand_over()  # returns only if the command is to run here
    from kschedx.cli import garbage_collection

    # Reading a cluster creates many objects but no garbage, so collecting would only waste time.
    # The pause begins before the next import, because importing creates many objects too.
    garbage_collection.pause_until_read()
    from kschedx.cli.main import run_and_exit

    run_and_exit()


if __name__ == "__main__":
    main()
