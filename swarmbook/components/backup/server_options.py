"""The options that temporary servers share. The backup scheduler also uses this module."""

#: Limits the address space that a server reserves. The default is 8 TiB, which some hosts refuse.
SMALL_ADDRESS_SPACE = "--loose-innodb-buffer-pool-size-max=128M"
#: A temporary server accepts no remote clients, and runs no events.
TEMPORARY_SERVER_OPTIONS = ("--skip-networking", "--event-scheduler=OFF")
#: For a server on an existing data directory.
DATADIR_SERVER_OPTIONS = (*TEMPORARY_SERVER_OPTIONS, "--innodb-buffer-pool-size=128M", SMALL_ADDRESS_SPACE)
#: For a server that replays the archive on a restored backup, and reads whole tables.
RESTORED_SERVER_OPTIONS = (*DATADIR_SERVER_OPTIONS, "--wsrep-on=OFF", "--max-statement-time=0")
