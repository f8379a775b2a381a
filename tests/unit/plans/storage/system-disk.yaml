case: the named disk is the system disk
params: {wipe_disks: [sw1], docker_disk: /dev/sda}
observed:
  sw1: {device: /dev/sda, content: "gpt (2 partitions: vfat, ext4)", mounts: [/boot/efi, /], system: true}
error: WorldError
says: ["sw1: /dev/sda", "mounted at /", "docker_disk"]
