# shellcheck shell=bash
# Functions that run steps, and report the elapsed time and the CPU time of each step.

# scratch holds the output of the steps that run at the same time, and one row for each finished step.
scratch=$(mktemp -d)
background_job=
trap finish EXIT
trap 'exit 130' INT TERM

# step NAME COMMAND… runs the command in a subshell, records its times and returns its status.
step() {
  local name=$1 status=0 result=ok elapsed user system TIMEFORMAT='%0R %0U %0S'
  shift
  echo "=== $name"
  { time ("$@" 2>&3 3>&-) || status=$?; } 3>&2 2>"$scratch/$name.time"
  read -r elapsed user system < <(tail -n 1 "$scratch/$name.time")
  [ $status = 0 ] || result="FAILED with status $status"
  echo "--- $name: $result after $elapsed s"
  printf '%-12s %9d %7d %10d  %s\n' "$name" "$elapsed" $((user + system)) "$SECONDS" "$result" >>"$scratch/rows"
  return $status
}

# in_turn NAME… runs the function step_NAME for each name, and stops at the first failure.
in_turn() {
  local name
  for name; do
    step "$name" "step_$name" || return
  done
}

# at_once LIMIT NAME… starts the steps in order, and runs up to LIMIT of them at a time. It prints a step's output when
# the step ends. A failed step does not stop the other steps. The function finish reports the failure.
at_once() (
  local limit=$1 name running=0
  shift
  for name; do
    if [ $running -lt "$limit" ]; then running=$((running + 1)); else wait -n; fi
    echo "... $name started at $SECONDS s"
    {
      in_turn "$name" >"$scratch/$name.log" 2>&1 </dev/null || true
      flock "$scratch" cat "$scratch/$name.log"
    } &
  done
  wait
)

# in_background NAME… runs the steps one at a time at the lowest priority, so that they use the CPU while other
# steps wait. Such steps must not depend on timing or change tracked files. Call await before the script ends.
in_background() {
  set -m # The job gets its own process group, so that finish can end all of its processes.
  (renice -n 19 -p "$BASHPID" >/dev/null && at_once 1 "$@") &
  background_job=$!
  set +m
}

# await NAME… waits for the background steps. It fails if a named step has no result, which happens if
# the step's shell was killed.
await() {
  local name
  wait
  for name; do
    grep -q "^$name " "$scratch/rows" || { echo "the step $name did not finish" >&2; return 1; }
  done
}

# slowest_packages prints the ten test packages that took longest. It reads the lines of go test in the output that
# at_once has kept.
slowest_packages() {
  compgen -G "$scratch/*.log" >/dev/null || return 0
  printf '\n%-12s %9s  %s\n' step 'elapsed s' 'slowest packages'
  awk -F '\t' '$1 ~ /^(ok  |FAIL)$/ && $3 ~ /^[0-9.]+s/ {
    step = FILENAME; gsub(/^.*\/|\.log$/, "", step)
    sub(/^github.com\/foci-store\/foci\//, "", $2)
    printf "%-12s %9d  %s\n", step, $3, $2
  }' "$scratch"/*.log | sort -k 2,2nr | sed -n 1,10p
}

# finish prints the times of all steps. It makes the script fail if any step has failed.
finish() {
  local status=$?
  [ -z "$background_job" ] || kill -- "-$background_job" 2>/dev/null || true
  if [ -s "$scratch/rows" ]; then
    printf '\n%-12s %9s %7s %10s  %s\n' step 'elapsed s' 'CPU s' 'ended at s' result
    cat "$scratch/rows"
    awk -v elapsed="$SECONDS" '{ cpu += $3 } END { printf "%-12s %9d %7d\n", "all", elapsed, cpu }' "$scratch/rows"
    slowest_packages
    ! grep -q FAILED "$scratch/rows" || status=1
  fi
  rm -rf "$scratch"
  exit $status
}
