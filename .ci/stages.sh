# shellcheck shell=bash
# Runs the stages of .ci/run, and stops them at a deadline. .ci/stages-test is its test.
#
# A stage is a line such as "a b | nice c". "|" separates its lanes, which run side by side, each in a process group of its
# own. A lane runs its steps one after another, and after "nice" only with the processor time that the others leave.
#
# The caller provides two functions: `perform STEP` does a step's work, and `describe STEP` prints what it checks, or nothing
# if there is no such step.

# Each lane has a folder in here, and in that a folder POSITION.STEP for each step that it has begun. So a step that is
# repeated has a log and a result for each of its runs.
logs=$(mktemp -d)
# The second of the run at which the stages stop. They never do while it is empty.
deadline=
# The seconds between TERM and KILL, in which a step can stop its containers and servers.
grace=20
# The process groups of the running stage.
lanes=()
# The folder of each lane of the running stage, by its process id.
lane_folders=()

# With this go command, a failed test is in the log before the deadline stops its step.
export PLAIN_GO=${PLAIN_GO:-${GO:-go}}
export GO=$PWD/.ci/go

# Ctrl-C reaches only this shell, because the lanes are not in the terminal's process group.
# A second Ctrl-C ends the grace period. If it ended this shell, a step that ignores TERM would never get KILL.
trap 'trap "signal_lanes KILL" INT QUIT TERM HUP; stop_lanes; rm -rf "$logs"' EXIT
trap 'exit 130' INT QUIT
trap 'exit 143' TERM HUP

# settle RUN passed|failed|stopped|killed gives the run of a step its result, unless it has one. A step may end just as the
# deadline stops it, and creating a link is atomic.
settle() { ln -s "$2" "$1/result" 2>/dev/null; }

# runs_of STEP RESULT prints the folders of the step's runs with that result.
runs_of() {
  local run
  for run in "$logs"/lane.*/*."$1"; do
    if [ "$(readlink "$run/result")" = "$2" ]; then echo "$run"; fi
  done
}

has_result() { [ -n "$(runs_of "$1" "$2")" ]; }
passed() { has_result "$1" passed; }
clock() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }
in_time() { [ -z "$deadline" ] || [ $SECONDS -lt "$deadline" ]; }

# rotate N LINES prints the lines, beginning with the one after the first N and going round.
rotate() {
  awk -v n="$1" 'NF { line[count++] = $0 } END { for (i = 0; i < count; i++) print line[(n + i) % count] }' <<<"$2"
}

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
  settle "$run" $result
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
    elif in_time; then
      run=$2/$position.$name
      mkdir "$run"
      printf '\n== %s: %s\n' "$name" "$(describe "$name")" >"$run/log"
      "$1" "$name" "$run"
    fi
  done
  touch "$2/ended"
}

stage() {
  local lines line folder show=unwatched
  IFS='|' read -ra lines <<<"$1"
  [ ${#lines[@]} != 1 ] || show=watched
  lanes=()
  # Job control gives each lane its process group. setsid would too, but Linux may then schedule each session as a unit,
  # and ignore nice.
  set -m
  for line in "${lines[@]}"; do
    folder=$(mktemp -d "$logs/lane.XXXXXX")
    steps_of "$line" | paste -sd ' ' - >"$folder/steps"
    lane $show "$folder" "$line" </dev/null &
    lanes+=($!)
    lane_folders[$!]=$folder
  done
  set +m
  while [ -n "$(jobs -rp)" ] && in_time; do pause; done
  stop_lanes
}

# stages LINES runs one stage after another.
stages() {
  local line
  while read -r line; do
    if [ -n "$line" ] && in_time; then stage "$line"; fi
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
  settle_lanes
  disown -a # the report names the stopped steps, so bash need not
  signal_lanes TERM
  while [ ${#lanes[@]} -gt 0 ] && [ $SECONDS -lt $give_up ]; do pause; done
  signal_lanes KILL
  lanes=()
  lane_folders=()
}

# settle_lanes notes the lanes that were killed, and gives a result to each step that has not ended. It must come before TERM,
# which ends the other lanes too, and which go test, make and Node's test runner report as a failure.
settle_lanes() {
  local alive pid folder
  # A lane creates the file "ended" before it exits. So one that ends between these two checks does not count as killed.
  alive=$(jobs -rp)
  for pid in "${!lane_folders[@]}"; do
    folder=${lane_folders[pid]}
    if grep -qx "$pid" <<<"$alive" || [ -e "$folder/ended" ]; then
      settle_unfinished "$folder" stopped
    else
      cat "$folder/steps" >>"$logs/killed"
      settle_unfinished "$folder" killed
    fi
  done
}

# settle_unfinished LANE RESULT gives that result to the lane's running step, or fails the step if its log already has a failure.
settle_unfinished() {
  local log
  for log in "$1"/*/log; do
    if grep -qsE '^ *(--- FAIL: |✖ |not ok )|^(FAIL\b|panic: |make(\[[0-9]+\])?: \*\*\* )' "$log"; then
      settle "${log%/log}" failed
    else
      settle "${log%/log}" "$2"
    fi
  done
}

# report 'REQUIRED...' STEP... prints the times and the failures, and fails if there is one. A step that the deadline has
# stopped or kept from starting is a failure only if it is among the required ones.
report() {
  local required=$1 name status=0 stopped=() unstarted=()
  shift
  printf '\n%8s %8s\n%s\n%8s %8s  all\n' time CPU "$(cat "$logs/times" 2>/dev/null)" "$(clock $SECONDS)" ''
  while read -r name; do
    if has_result "$name" failed; then
      status=1
      show_runs "$name" failed "failed: $name"
    elif has_result "$name" killed; then
      status=1
      show_runs "$name" killed "failed: $name, whose lane was killed"
    elif passed "$name" && ! has_result "$name" stopped; then
      continue
    elif grep -qxF "$name" <<<"$required" || in_time; then
      status=1
      show_runs "$name" stopped "failed: $name, which has not run to its end"
    elif has_result "$name" stopped; then
      stopped+=("$name")
      show_runs "$name" stopped "stopped: $name, in which no test had failed"
    else
      unstarted+=("$name")
    fi
  done < <(printf '%s\n' "$@" | awk '!seen[$0]++')
  if [ -e "$logs/killed" ]; then
    status=1
    printf '\n'
    sed 's/.*/failed: the lane "&", which something other than the deadline has killed/' "$logs/killed"
  fi
  [ ${#stopped[@]} = 0 ] || printf '\nThe deadline stopped these steps: .ci/run %s\n' "${stopped[*]}"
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
