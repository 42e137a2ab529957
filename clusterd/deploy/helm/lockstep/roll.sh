#!/usr/bin/env bash
# Runs the chart's roll outside an upgrade, such as after a change to a Secret, and shows its progress.
# It replaces the outdated pods, each while the site can spare it. The roll goes on if this script is interrupted.
set -euo pipefail
if [ $# -ne 2 ]; then
  echo "usage: [ROLL_TIMEOUT=SECONDS] [ROLL_INTERVAL=SECONDS] $0 NAMESPACE RELEASE" >&2
  exit 2
fi
kubectl=(kubectl -n "$1") job=$2-roll-$RANDOM

template=$("${kubectl[@]}" create job "$job" --from "cronjob/$2-roll" --dry-run=client -o yaml) ||
  { echo "check the namespace and the release, and that helm upgrade has installed this version of the chart" >&2; exit 1; }
"${kubectl[@]}" set env --local -f - -o yaml "ROLL_TIMEOUT=${ROLL_TIMEOUT:-3600}" "ROLL_INTERVAL=${ROLL_INTERVAL:-2}" <<<"$template" | "${kubectl[@]}" create -f -

followed=
while [ "$SECONDS" -lt $((${ROLL_TIMEOUT:-3600} + 60)) ]; do
  [ -n "$followed" ] || ! "${kubectl[@]}" logs --follow "job/$job" 2>/dev/null || followed=yes
  case $("${kubectl[@]}" get job "$job" -o 'jsonpath={.status.conditions[?(@.status=="True")].type}') in
    *Complete*) exit 0 ;;
    *Failed*) exit 1 ;;
  esac
  sleep 1
done
echo "the roll has not ended; see: ${kubectl[*]} describe job $job" >&2
exit 1
