"""Save and restore an engine's previous settings."""

from swarmbook.components.engine.probe import DROP_IN, ROLLBACK_FOLDER
from swarmbook.components.engine.settings import SETTINGS
from swarmbook.ssh.commands import Script, sh

#: The exit code of :data:`VALIDATE` for invalid settings.
INVALID_SETTINGS = 65


def save_settings_script(folder: str = ROLLBACK_FOLDER, settings: str = SETTINGS, drop_in: str = DROP_IN) -> Script:
    """Return the script that saves exact copies of daemon.json and the drop-in in ``folder``.

    Copies left by an interrupted run are not overwritten, because they hold the settings from before that run.
    """
    return sh(
        """[ ! -e @{folder} ] || exit 0
rm -rf @{new} && mkdir -p -m 700 @{new} || exit 1
[ ! -e @{settings} ] || cp -p @{settings} @{new}/settings || exit 1
[ ! -e @{drop_in} ] || cp -p @{drop_in} @{new}/drop-in || exit 1
find @{new} -exec sync {} + && mv @{new} @{folder}""",
        folder=folder,
        new=f"{folder}.new",
        settings=settings,
        drop_in=drop_in,
    )


def restore_settings_script(folder: str = ROLLBACK_FOLDER, settings: str = SETTINGS, drop_in: str = DROP_IN) -> Script:
    """Return the script that restores both files and prints a confirmation. It does nothing without saved copies."""
    return sh(
        """[ -e @{folder} ] || exit 0
back() { if [ -e "$1" ]; then cp -p "$1" "$2.new" && sync "$2.new" && mv -f "$2.new" "$2"; else rm -f "$2"; fi; }
back @{folder}/settings @{settings} && back @{folder}/drop-in @{drop_in} && rm -rf @{folder} && echo taken back""",
        folder=folder,
        settings=settings,
        drop_in=drop_in,
    )


RESTORE_SETTINGS = restore_settings_script()
#: Deletes the saved copies, once the engine has started with the new settings.
DISCARD_SAVED_SETTINGS = sh("rm -rf @{folder}", folder=ROLLBACK_FOLDER)
#: Validates the settings without starting the engine. Engines before version 23 have no `--validate` option, so the
#: script always succeeds on them.
VALIDATE = sh(
    """dockerd --help 2>/dev/null | grep -q -e '--validate' || exit 0
said=$(dockerd --validate --config-file @{settings} 2>&1) && exit 0
echo "$said" | tail -n 5
exit @{mistaken}""",
    settings=SETTINGS,
    mistaken=INVALID_SETTINGS,
)
