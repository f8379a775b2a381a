"""Labels and name prefixes of the images that swarmbook builds."""

#: The prefix of every image name, which points to an unreachable registry. Before an engine starts a service's
#: container, it tries to pull the image from the registry in its name. A name without a registry means Docker Hub,
#: where anyone could publish an image of that name. Only root can bind port 1 on the node, and nothing listens there.
PREFIX = "localhost:1/swarmbook/"

#: The label that identifies an image by the name of its source folder, such as ``consul``.
LABEL = "swarmbook.image"
RECIPE = "swarmbook.recipe"
#: The label for the base image, which is given by digest if it came from a registry.
BASE = "swarmbook.base"
#: The label for the Consul version in a Consul image.
CONSUL_VERSION = "swarmbook.consul.version"
#: The label that says why an image has Debian's Consul instead of the default release.
CONSUL_FALLBACK = "swarmbook.consul.fallback"
#: The label for the CPU architecture of an image that was built under emulation.
ARCHITECTURE = "swarmbook.architecture"
