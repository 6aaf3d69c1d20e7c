# shellcheck shell=bash
# Runs the stages of .ci/run. .ci/stages-test is its test.
#
# A stage is a line such as "a b | nice c". "|" separates its lanes, which run side by side, each in a process group of its
# own. A lane runs its steps one after another, and after "nice" only with the processor time that the others leave.
#
# The caller provides two functions: `perform STEP` does a step's work, and `describe STEP` prints what it checks, or nothing
# if there is no such step.

# Each lane has a folder in here, and in that a folder POSITION.STEP for each step that it has begun. So a step that is
# repeated has a log and a result for each of its runs.
logs=$(mktemp -d)
# The seconds between TERM and KILL, in which a step can stop its containers and servers.
grace=20
# The process groups of the running stage.
lanes=()

# Ctrl-C reaches only this shell, because the lanes are not in the terminal's process group.
# A second Ctrl-C ends the grace period. If it ended this shell, a step that ignores TERM would never get KILL.
trap 'trap "signal_lanes KILL" INT QUIT TERM HUP; stop_lanes; rm -rf "$logs"' EXIT
trap 'exit 130' INT QUIT
trap 'exit 143' TERM HUP

# runs_of STEP passed|failed|unfinished prints the folders of the step's runs with that result.
runs_of() {
  local run
  for run in "$logs"/lane.*/*."$1"; do
    if [ -e "$run/$2" ]; then echo "$run"; fi
  done
}

has_result() { [ -n "$(runs_of "$1" "$2")" ]; }
# passed STEP succeeds if the step has run, and each of its runs has passed.
passed() { has_result "$1" passed && ! has_result "$1" failed && ! has_result "$1" unfinished; }
clock() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# steps_of STAGES prints the names of their steps.
steps_of() { tr -s '| ' '\n' <<<"$1" | grep -vxE '(nice)?'; }

# require_known STEP... exits if there is no such step.
require_known() {
  local name
  for name; do
    [ -n "$(describe "$name")" ] || { printf 'There is no step "%s". .ci/run --list prints the steps.\n' "$name" >&2; exit 2; }
  done
}

# record STEP RUN runs a step, and records its output, result and times in the folder RUN. The output goes to a file and never
# into a pipe: a daemon that the step leaves behind would keep the pipe open, and its reader would wait for ever.
record() {
  local name=$1 run=$2 TIMEFORMAT='%0R %0U %0S' result=passed wall user system
  { time { (trap - TTOU && perform "$name") >>"$run/log" 2>&1; }; } >/dev/null 2>"$run/time" || result=failed
  mv "$run/unfinished" "$run/$result"
  read -r wall user system < <(tail -n 1 "$run/time")
  printf -- '-- %s: %s, %s\n' "$name" "$(clock "$wall")" $result >>"$run/log"
  printf '%8s %8s  %s\n' "$(clock "$wall")" "$(clock $((user + system)))" "$name" >>"$logs/times"
}

# watched STEP RUN shows the step's output as it comes. Each cat goes on where the last one has stopped.
# `tail -f --pid` would do the same, but macOS lacks it.
watched() {
  touch "$2/running"
  {
    while [ -e "$2/running" ] && cat; do sleep 0.5; done
    cat
  } <"$2/log" &
  local reader=$!
  record "$@"
  rm "$2/running"
  wait $reader
}

# unwatched STEP RUN shows the step's output in one piece at its end, so that it does not mix with that of other lanes.
unwatched() {
  record "$@"
  flock "$logs" cat "$2/log"
}

# lane watched|unwatched FOLDER 'STEP...'
lane() {
  local name run position=0
  trap '' TTOU # after `stty tostop`, a terminal would suspend this background job at its first output
  for name in $3; do
    position=$((position + 1))
    if [ "$name" = nice ]; then
      renice -n 19 -p "$BASHPID" >/dev/null
    else
      run=$2/$position.$name
      mkdir "$run"
      touch "$run/unfinished" # this stays if the lane is killed
      printf '\n== %s: %s\n' "$name" "$(describe "$name")" >"$run/log"
      "$1" "$name" "$run"
    fi
  done
}

stage() {
  local lines line show=unwatched
  IFS='|' read -ra lines <<<"$1"
  [ ${#lines[@]} != 1 ] || show=watched
  lanes=()
  # Job control gives each lane its process group. setsid would too, but Linux may then schedule each session as a unit,
  # and ignore nice.
  set -m
  for line in "${lines[@]}"; do
    lane $show "$(mktemp -d "$logs/lane.XXXXXX")" "$line" </dev/null &
    lanes+=($!)
  done
  set +m
  while [ -n "$(jobs -rp)" ]; do pause; done
  stop_lanes
}

# stages LINES runs one stage after another.
stages() {
  local line
  while read -r line; do
    if [ -n "$line" ]; then stage "$line"; fi
  done <<<"$1"
}

# stages_until_failure LINES is like stages, but ends with the first stage in which a step has not passed.
stages_until_failure() {
  local line name
  while read -r line; do
    stages "$line"
    for name in $(steps_of "$line"); do passed "$name" || return; done
  done <<<"$1"
}

# pause waits a moment, and forgets the process groups that have ended. Another program may get their numbers.
pause() {
  local group remaining=()
  sleep 0.2
  for group in "${lanes[@]}"; do
    if kill -0 -- "-$group" 2>/dev/null; then remaining+=("$group"); fi
  done
  lanes=("${remaining[@]}")
}

signal_lanes() {
  local group
  for group in "${lanes[@]}"; do kill "-$1" -- "-$group" 2>/dev/null; done
}

# stop_lanes ends whatever still runs in the lanes' process groups.
stop_lanes() {
  local give_up=$((SECONDS + grace))
  disown -a # or bash would report each lane that it ends
  signal_lanes TERM
  while [ ${#lanes[@]} -gt 0 ] && [ $SECONDS -lt $give_up ]; do pause; done
  signal_lanes KILL
  lanes=()
}

# report STEP... prints the times and the failures, and fails unless each of these steps has passed.
report() {
  local name status=0 unstarted=()
  printf '\n%8s %8s\n%s\n%8s %8s  all\n' time CPU "$(cat "$logs/times" 2>/dev/null)" "$(clock $SECONDS)" ''
  while read -r name; do
    if passed "$name"; then continue; fi
    status=1
    if has_result "$name" failed; then
      show_runs "$name" failed "failed: $name"
    elif has_result "$name" unfinished; then
      show_runs "$name" unfinished "failed: $name, whose lane was killed"
    else
      unstarted+=("$name")
    fi
  done < <(printf '%s\n' "$@" | awk '!seen[$0]++')
  [ ${#unstarted[@]} = 0 ] || printf '\nThese steps never started: .ci/run %s\n' "${unstarted[*]}"
  return $status
}

# show_runs STEP RESULT HEADING prints the heading, and an excerpt from each of the step's runs with that result.
show_runs() {
  local run
  printf '\n%s\n' "$3"
  runs_of "$1" "$2" | while read -r run; do excerpt "$run/log"; done
}

# excerpt prints the failed tests of a log and their reasons, which may stand far above its end, and then that end.
excerpt() {
  local end
  end=$(grep -Ev '^(ok|\?|===| *--- PASS:) ' "$1" | tail -n 30)
  {
    grep -E '^ *(--- FAIL: |✖ |not ok )' "$1" | head -n 15
    grep -E '^ +[a-z0-9_]+\.go:[0-9]+: ' "$1" | tail -n 15
  } | grep -vxFf <(grep . <<<"$end") | cut -c -300
  printf '%s\n' "$end"
}
