"""The images that `swarmbook images --refresh` rebuilds."""

from swarmbook.components.images.refresh import images_of
from swarmbook.images.pins import pin


def test_every_pinned_image_is_refreshed(open_book, root):
    book = open_book("07")
    names = sorted({file.parent.name for file in root.glob("swarmbook/images/*/Dockerfile")} - {"node"})
    pin(book.cluster.folder, dict.fromkeys(names, "tag"))
    assert sorted(images_of(book)) == names
