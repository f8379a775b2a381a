# A conda environment for development. conda installs Python, and pip installs the hash-pinned packages in requirements/.
#   conda env create -f environment.yml && conda activate swarmbook && pip install --no-deps --no-build-isolation -e .
# swarmbook is installed separately, because --require-hashes does not allow an editable install.
name: swarmbook
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python >=3.15
  - pip
  - pip:
      - --require-hashes
      - -r requirements/dev.txt
      - -r requirements/book.txt
