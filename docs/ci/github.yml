# .github/workflows/swarmbook.yml: plan on a pull request, apply the approved plan, verify each night.
# See docs/team.md#run-from-ci for the runner's requirements.
name: swarmbook

on:
  pull_request:
    paths: ["params/**"]
  workflow_dispatch:
    inputs:
      digest:
        description: Digest of the plan that you approve, as the pull request's summary shows it
        required: true
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

env:
  SWARMBOOK_HOME: /srv/swarmbook
  PARAMS: params/shop.yaml

jobs:
  plan:
    # Skip pull requests from forks, because the runner holds the cluster's keys.
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: [self-hosted, swarmbook]
    steps:
      - uses: actions/checkout@v4
      - shell: bash
        run: |
          swarmbook plan "$PARAMS" | tee plan.txt
          { echo '```'; cat plan.txt; echo '```'; } >> "$GITHUB_STEP_SUMMARY"

  apply:
    if: github.event_name == 'workflow_dispatch'
    runs-on: [self-hosted, swarmbook]
    # Queue the jobs, because a run locks the cluster.
    concurrency: swarmbook
    environment: production
    steps:
      - uses: actions/checkout@v4
      - shell: bash
        env:
          DIGEST: ${{ inputs.digest }}
        run: |
          swarmbook run "$PARAMS" --approve "$DIGEST"

  verify:
    if: github.event_name == 'schedule'
    runs-on: [self-hosted, swarmbook]
    concurrency: swarmbook
    steps:
      - uses: actions/checkout@v4
      - shell: bash
        run: |
          swarmbook verify "$PARAMS" --quiet
