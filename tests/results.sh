# shellcheck shell=bash disable=SC2016,SC2154
# The part of tests/run that summarizes the results. The test platform saves them in the Common Test Report Format.

# Applies a jq program to the list of all tests.
query() {
  find "$results" -name '*.ctrf' -print0 | xargs -0 -r cat | jq -rs --arg expected "$expected_skips" '
    def class: .extra.type;
    def reason: .message // "no reason given" | split("\n")[0];
    def is_expected: reason as $reason
      | ($expected | split("\n") | map(select(test("^[^#]")))) as $beginnings
      | $expected == "" or any($beginnings[]; . as $beginning | $reason | startswith($beginning));
    [.[].results.tests[]] | '"$1"
}

# Prints the record of a complete run, which src/packaging/package adds to a release of the same commit.
describe_run() {
  echo "Commit: $(git describe --always --dirty --abbrev=40 --exclude='*' 2> /dev/null || echo unknown)"
  echo "Tests$([ "$soaks" = 0 ] || echo ' of the soak') on Linux $(uname -r): $1"
  query 'map(select(.status == "skipped") | "Skipped: \(class): \(reason)") | unique[]'
}

# Prints the slowest classes, the skips, the failures and the totals. Fails unless the run was successful.
summarize() {
  local passed failed skipped name totals
  read -r passed failed skipped < <(query '
    [map(select(.status == "passed")), map(select(.status == "skipped" and is_expected)), .] | map(length)
    | "\(.[0]) \(.[2] - .[0] - .[1]) \(.[1])"')
  echo "seconds of the slowest classes:"
  query 'group_by(class) | map([(map(.duration) | add / 1000 | round), (.[0] | class)]) | sort | reverse[:20][] | @tsv'
  query 'map(select(.status == "skipped")) | group_by(reason)[]
    | "\(length) \(if .[0] | is_expected then "skipped" else "failed as unexpected skips" end): \(.[0] | reason)"'
  # CI may keep only the end of a long log.
  query 'map(select(.status == "failed")) | .[:12][] as $test | (8000 / ([length, 12] | min) | floor) as $room
    | "-- \($test.name[:200])\n\($test.message[:$room])\n\($test.trace // "" | [scan("[^/ ]+:line [0-9]+")][0] // "")"'
  # A step can also fail without a failed test, as when its process crashes or hangs.
  for name in "$results"/*.failed; do
    [ -e "$name" ] || continue
    name=${name%.failed}
    if [ "$(results=$name query 'any(.status == "failed")' 2> /dev/null)" != true ]; then
      failed=$((failed + 1))
      tail -n 30 "$name.log"
    fi
    echo "$(basename "$name") failed; see $name.log"
  done
  [ ! -e "$results/format.failed" ] ||
    echo "to fix the formatting, run: dotnet format whitespace . --folder --exclude artifacts"
  [ $((passed + failed + skipped)) != 0 ] || echo "no test matches the selection"
  totals="$passed passed, $failed failed, $skipped skipped"
  [ "$is_complete" = 0 ] || describe_run "$totals" > artifacts/tests.txt
  report "the run has ended"
  echo "$totals"
  [ "$failed" = 0 ] && [ $((passed + skipped)) != 0 ]
}
