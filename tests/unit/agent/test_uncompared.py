"""The files that name uncompared tables reach every member, and stay removed."""

from swarmbook.agent.schema_monitor import Markers


def test_only_the_files_of_statements_that_have_ended_are_shared(tmp_path):
    (tmp_path / "7").write_text("app.a\n")
    (tmp_path / "12").write_text("app.b\n")
    assert Markers(tmp_path).to_share(11) == {"7": "app.a\n"}


def test_a_removed_file_is_not_copied_again(tmp_path):
    markers = Markers(tmp_path)
    markers.copy([{"7": "app.a\n"}])
    assert markers.read() == {"7": "app.a\n"}
    (tmp_path / "7").unlink()
    markers.copy([{"7": "app.a\n", "9": "app.b\n"}])
    assert markers.read() == {"9": "app.b\n"}


def test_an_offer_can_name_no_other_file(tmp_path):
    folder = tmp_path / "uncompared"
    folder.mkdir()
    Markers(folder).copy([None, ["7"], {"../members": "a", "": "b"}])
    assert list(tmp_path.rglob("*")) == [folder]
