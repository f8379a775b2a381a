# .gitlab-ci.yml: plan on a merge request, apply the approved plan, verify each night (a pipeline schedule).
# See docs/team.md#run-from-ci for the runner's requirements.
variables:
  SWARMBOOK_HOME: /srv/swarmbook
  PARAMS: params/shop.yaml
  DIGEST:
    description: Digest of the plan that you approve, as the merge request's job shows it

default:
  tags: [swarmbook]

plan:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      changes: ["params/**/*"]
  script:
    - swarmbook plan "$PARAMS" | tee plan.txt
  artifacts:
    paths: [plan.txt]
    expose_as: plan

apply:
  rules:
    - if: $CI_PIPELINE_SOURCE == "web" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $DIGEST
  # Queue the jobs, because a run locks the cluster.
  resource_group: swarmbook
  environment: production
  script:
    - swarmbook run "$PARAMS" --approve "$DIGEST"

verify:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  resource_group: swarmbook
  script:
    - swarmbook verify "$PARAMS" --quiet
