"""Labels and name prefixes of the images that swarmbook builds."""

from __future__ import annotations

#: Before an engine starts a service's container, it asks the registry in the image's name for it, and takes what comes.
#: A name without a registry means Docker Hub, where anyone may publish an image of that name. Port 1 of the node itself
#: is root's, and nothing listens there.
PREFIX = "localhost:1/swarmbook/"

#: What the image is: the name of its folder.
LABEL = "swarmbook.image"
RECIPE = "swarmbook.recipe"
#: The base it stands on, by its digest where a registry gave it one.
BASE = "swarmbook.base"
#: The version of Consul in its image.
CONSUL_VERSION = "swarmbook.consul.version"
#: The CPU architecture of an image that was built under emulation.
ARCHITECTURE = "swarmbook.architecture"
