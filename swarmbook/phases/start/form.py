"""A form that validates and saves a parameter file."""

import json
import typing
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

import yaml
lazy import ipywidgets as w

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.base.inputs import read_input
from swarmbook.base.markup import escape, tag
from swarmbook.book.book import Book
from swarmbook.book.display import display
from swarmbook.book.step import look
from swarmbook.model.checks import Table
from swarmbook.params import Params, load_params, mistakes_in
from swarmbook.render.widgets import is_interactive_kernel
from swarmbook.state.active_params import set_active_params

#: The parameters that the form shows first. The rest are in a collapsed section.
_MAIN_PARAMETERS = (
    "cluster", "nodes", "provider", "hosts", "ssh_key_file", "swarm_managers", "datacenter", "storage_layout", "docker_disk", "overlay_subnet",
    "mariadb_cluster_name", "mariadb_port", "mariadb_database", "mariadb_user",
)  # fmt: skip
#: The parameters whose default follows from other parameters. A saved value would no longer follow them.
_DERIVED = frozenset(name for name, field in Params.model_fields.items() if field.default is None)


def _inline_yaml(value: Any) -> str:
    return (
        str(yaml.safe_dump(value, default_flow_style=True, width=10**6, allow_unicode=True))
        .removesuffix("...\n")
        .removesuffix("\n")
    )


def update_params_text(text: str, values: Mapping[str, Any], untouched: Collection[str] = ()) -> str:
    """Return a parameter file's text with new values, preserving comments, order and unchanged lines.

    ``values`` holds every parameter that differs from its default. Any other key in the file keeps its line, and is set
    to the default. The lines of the ``untouched`` parameters stay as they are.
    """
    root = yaml.compose(text, Loader=yaml.SafeLoader)
    loader = yaml.SafeLoader("")
    spans: list[tuple[int, int, str]] = []
    existing = set()
    for key_node, value_node in root.value if root is not None else ():
        name = str(key_node.value)
        existing.add(name)
        if name in untouched:
            continue
        value_to_set = values[name] if name in values else Params.model_fields[name].default
        if loader.construct_object(value_node, deep=True) != value_to_set:
            # PyYAML's end mark for a block list includes any comments that follow it. Use the last entry's end instead.
            block_list = isinstance(value_node, yaml.SequenceNode) and not value_node.flow_style
            end = value_node.value[-1].end_mark.index if block_list else value_node.end_mark.index
            start = value_node.start_mark.index
            if value_node.start_mark.line > key_node.end_mark.line:  # move the value up to the key's line
                start = text.index(":", key_node.end_mark.index) + 1
            spans.append(
                (start, end, (" " if start != value_node.start_mark.index else "") + _inline_yaml(value_to_set))
            )
    for start, end, new in sorted(spans, reverse=True):
        text = text[:start] + new + text[end:]
    added = [
        f"{name}: {_inline_yaml(value)}\n" for name, value in values.items() if name not in {*existing, *untouched}
    ]
    return text + ("" if not added or not text or text.endswith("\n") else "\n") + "".join(added)


class ParamsForm:
    """A widget form for one parameter file.

    Args:
        path: The file, which is created on the first save. Changing the cluster's name saves a new file beside it.
        root: The project directory. Its notebooks use the file once it is saved.
    """

    def __init__(self, path: Path, root: Path) -> None:
        self.path = path
        self.root = root
        values = load_params(path).model_dump() if path.exists() else Params().model_dump()
        self.fields = {name: _input_widget(name, values[name]) for name in Params.model_fields}
        self._saved = self.values()
        self.error_labels = {name: w.HTML() for name in Params.model_fields}
        self.cluster = values["cluster"]
        self.save_button = w.Button(description="Save", tooltip=str(path))
        self.status = w.HTML()
        for field in self.fields.values():
            field.observe(lambda _: self.validate(), "value")
        self.save_button.on_click(lambda _: self.save_file())
        rest = w.Accordion(
            [w.VBox([self._row(name) for name in Params.model_fields if name not in _MAIN_PARAMETERS])],
            titles=("Other parameters",),
        )
        self.box = w.VBox(
            [*(self._row(name) for name in _MAIN_PARAMETERS), rest, w.HBox([self.save_button, self.status])]
        )
        self.validate()

    def _row(self, name: str) -> Any:
        help = w.HTML(tag("span", Params.model_fields[name].description or "", style="opacity: 0.75"))
        return w.VBox([w.HBox([self.fields[name], help]), self.error_labels[name]])

    def values(self) -> dict[str, Any]:
        """Return the entered values, converted to their types. Invalid input stays a string and fails validation."""
        return {name: _parse_field(name, field.value) for name, field in self.fields.items()}

    def validate(self) -> bool:
        """Show the validation error below each field, and return whether all fields are valid."""
        errors: dict[str, str] = {}
        for mistake in mistakes_in(self.values()):
            errors.setdefault(mistake.key, f"✘ {mistake.what}; {mistake.fix}")
        if "cluster" not in errors and (file := self.target_file()) != self.path and file.exists():
            errors["cluster"] = f"✘ {file.name} already exists; to edit it, set its cluster name in the parameters cell"
        for name, note in self.error_labels.items():
            note.value = tag("b", errors[name]) if name in errors else ""
        self.save_button.disabled = bool(errors)
        self.status.value = f"✘ {len(errors)} to fix" if errors else f"✔ swarmbook run {escape(self.target_file())}"
        return not errors

    def target_file(self) -> Path:
        """Return the file for the entered cluster name."""
        cluster = self.fields["cluster"].value
        return self.path if cluster == self.cluster else self.path.with_name(f"{cluster}.yaml")

    def save_file(self) -> None:
        """Save the edited fields if they are valid, and make the notebooks use the file."""
        if not self.validate():
            return
        entered = self.values()
        edited = {name: value for name, value in entered.items() if value != self._saved[name]}
        try:
            in_file = load_params(self.path).model_dump(exclude_unset=True) if self.path.exists() else {}
            text = read_input(self.path) if self.path.exists() else ""
        except SwarmbookError as error:
            self.status.value = f"✘ not saved: {escape(str(error))}"
            return
        # Without a file, the form holds the only copy of its values.
        stored = in_file or {name: value for name, value in entered.items() if name not in _DERIVED}
        values = {"cluster": entered["cluster"]} | stored | edited
        if mistakes := mistakes_in(values):
            problem = f"{mistakes[0].key}: {mistakes[0].what}"
            self.status.value = f"✘ not saved: the file has changed; {escape(problem)}. Run this cell again."
            return
        chosen = {
            name: value
            for name, value in values.items()
            if value != Params.model_fields[name].default or name == "cluster"
        }
        untouched = in_file.keys() - edited.keys()
        self.path = self.target_file()
        self.cluster = entered["cluster"]
        write_atomic(self.path, update_params_text(text, chosen, untouched))
        self._saved = entered
        usage = set_active_params(self.root, self.path)
        self.status.value = f"✔ saved: {escape(self.path)}; {escape(usage)}. Run all cells again to reload it."


def _input_widget(name: str, value: Any) -> Any:
    annotation = Params.model_fields[name].annotation
    style = {
        "style": {"description_width": "12em"},
        "layout": {"width": "32em", "min_width": "32em"},
        "description": name,
    }
    if typing.get_origin(annotation) is typing.Literal:
        return w.Dropdown(options=typing.get_args(annotation), value=value, **style)
    if annotation == bool | None:
        return w.Dropdown(options=[("not set", None), ("true", True), ("false", False)], value=value, **style)
    if annotation is bool:
        return w.Checkbox(value=value, indent=True, **style)
    return w.Text(value=", ".join(value) if isinstance(value, list) else str(value), **style)


def _parse_field(name: str, entered: Any) -> Any:
    annotation = str(Params.model_fields[name].annotation)
    if not isinstance(entered, str):
        return entered
    if "list" in annotation:
        return [word.strip() for word in entered.split(",") if word.strip()]
    if "Literal" in annotation:
        return entered
    for kind in (int, float):
        if f"{kind.__name__}" in annotation and "str" not in annotation:
            try:
                return kind(entered)
            except ValueError:
                return entered
    return entered


@look(hosts=0, sentence="In JupyterLab, the Save button of the form writes the parameter file.")
def edit(book: Book) -> Table:
    """Show a form for the notebooks' parameter file. A headless run shows the values in ``params/CLUSTER.yaml``."""
    root = book.cluster.root
    name = book.cluster.name
    path = book.file or root / "params" / f"{name}.yaml"
    params = load_params(path) if path.exists() else Params(cluster=book.cluster.name)
    fields = Params.model_fields
    stated = params.model_dump(exclude_unset=True)
    non_default = {name: value for name, value in stated.items() if value != fields[name].default}
    if is_interactive_kernel():
        display(ParamsForm(path, root).box)
    if book.interactive:
        # A table of the current values would contradict the form after the first save.
        return Table([], [])
    rows = [[name, json.dumps(value), fields[name].description] for name, value in non_default.items()]
    return Table(["parameter", "value", "meaning"], rows)
