apiVersion: v2
name: lockstep-trial
description: Two secured lockstep sites with their etcds and a witness, to try on one machine
type: application
version: 0.4.0
kubeVersion: ">=1.28.0-0"
dependencies:
  - {name: lockstep, alias: east, version: "*"}
  - {name: lockstep, alias: west, version: "*"}
