- id: plimsoll
  name: plimsoll
  description: Check the Redis workloads that a commit affects. Builds Plimsoll with Cargo on first use.
  language: rust
  entry: plimsoll check --changed
  types: [text]
  # One process must see all changed files.
  require_serial: true

- id: plimsoll-system
  name: plimsoll
  description: Check the Redis workloads that a commit affects, with the plimsoll on PATH.
  language: system
  entry: plimsoll check --changed
  types: [text]
  require_serial: true
