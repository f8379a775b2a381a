"""Labels and name prefixes of the images that swarmbook builds."""

from __future__ import annotations

#: Before an engine starts a service's container, it tries to pull the image from the registry in its name. A name
#: without a registry means Docker Hub, where anyone could publish an image of that name. Only root can bind port 1 on
#: the node, and nothing listens there.
PREFIX = "localhost:1/swarmbook/"

#: The kind of image, which is the name of its folder.
LABEL = "swarmbook.image"
RECIPE = "swarmbook.recipe"
#: The base image, by digest if it came from a registry.
BASE = "swarmbook.base"
#: The version of Consul in its image.
CONSUL_VERSION = "swarmbook.consul.version"
#: The CPU architecture of an image that was built under emulation.
ARCHITECTURE = "swarmbook.architecture"
