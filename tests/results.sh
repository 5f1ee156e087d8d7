# shellcheck shell=bash
# The part of tests/run that reads TRX files, in which `dotnet test` saves its results.

unescape() { sed 's/&quot;/"/g; s/&lt;/</g; s/&gt;/>/g; s/&amp;/\&/g'; }

# Succeeds if a TRX file exists and was written to its end.
has_counters() { grep -qs '<Counters' "$1"; }

# Prints one counter of a TRX file.
count() { sed -n "s/.*<Counters.* $1=\"\([0-9]*\)\".*/\1/p" "$2" | head -1; }

# Prints "REASON<tab>CLASS<tab>TEST" for each skipped test of a TRX file.
list_skips() {
  awk -v RS='<' -v OFS='\t' '
    /^UnitTestResult .*outcome="NotExecuted"/ {
      test = $0; sub(/.* testName="/, "", test); sub(/".*/, "", test)
      class = test; sub(/\(.*/, "", class); sub(/\.[^.]*$/, "", class)
      reason = "no reason given"
      is_empty = /\/>/
    }
    test && /^Message>./ { reason = substr($0, 9); gsub(/[\t\r\n]+/, " ", reason) }
    test && (is_empty || /^\/UnitTestResult>/) { print reason, class, test; test = "" }
  ' "$1" | unescape
}

# Prints a line for a job that has ended, and the end of its log if its test host failed.
describe_job() {
  local results=$1 name=$2 status seconds passed=0 failed=0
  read -r _ status _ seconds _ < "$results/$name.status"
  if has_counters "$results/$name.trx"; then
    passed=$(count passed "$results/$name.trx") failed=$(count failed "$results/$name.trx")
  fi
  [ "$status$passed" != 00 ] || return 0
  report "$(printf '%-20s %4d s  passed: %d, failed: %d' "$name" "$seconds" "$passed" "$failed")"
  [ "$status" = 0 ] || [ "$failed" != 0 ] || tail -n 20 "$results/$name.log"
}

# Adds the results in a directory to $passed and $failed. Writes the failures to failed.tsv there, as
# "JOB<tab>PROJECT<tab>TEST". The test is empty if the job itself failed.
count_results() {
  local file name project status trx job_failed total problem
  while read -r file; do
    name=$(basename "$file" .status) trx=${file%.status}.trx job_failed=0 total=0 problem=''
    read -r project status _ < "$file"
    if has_counters "$trx"; then
      total=$(count total "$trx") job_failed=$(count failed "$trx") passed=$((passed + $(count passed "$trx")))
      sed -n 's/.*<UnitTestResult .* testName="\([^"]*\)".* outcome="Failed".*/\1/p' "$trx" | unescape |
        awk -v OFS='\t' -v job="$name" -v project="$project" -v list="$1/failed.tsv" \
          '{ print "failed in " job ": " $0; sub(/\(.*/, ""); print job, project, $0 >> list }'
    fi
    # A test host that crashed or hung leaves its remaining tests without an outcome.
    if [ "$status" != 0 ] && { [ "$job_failed" = 0 ] || grep -q 'Test Run Aborted' "${file%.status}.log"; }; then
      problem="ended with exit code $status"
    elif [ "$total" = 0 ] && { [ -z "$filter" ] || [ $only_failed = 1 ]; }; then
      problem="ran no test"
    fi
    if [ -n "$problem" ]; then
      job_failed=$((job_failed + 1))
      echo "the job $name $problem; see ${file%.status}.log"
      printf '%s\t%s\t\n' "$name" "$project" >> "$1/failed.tsv"
    fi
    failed=$((failed + job_failed))
  done < <(find "$1" -name '*.status' | sort)
}

# Succeeds if a class has a cluster scenario of the default tier that this machine must not skip for the given reason.
# The reference etcd is exempt, because Debian unstable can replace its version at any time.
is_required_scenario() {
  [[ $tier = default && $1 == EtcdNet.Cluster.Tests.* && $2 != "needs etcd 3.5;"* ]] && expects_scenarios
}

# Names the cluster scenarios that the default tier has skipped, because they are its only tests of real clusters.
warn_of_skipped_scenarios() {
  awk -F'\t' 'sub(/^EtcdNet\.Cluster\.Tests\./, "", $3) { print "WARNING: did not run " $3 ": " $1 }' "$1/skips.tsv"
}

# Prints the skips in a directory by reason, and adds them to $skipped. Given the text of a list of expected skips, it
# adds all others to $failed. It always adds the skips of required scenarios to $failed.
count_skips() {
  local skips=$1/skips.tsv trx reason class test
  find "$1" -name '*.trx' | while read -r trx; do list_skips "$trx"; done > "$skips"
  cut -f1,2 "$skips" | LC_ALL=C sort | uniq -c | sed -E 's/^ *([0-9]+) /\1\t/' |
    awk -F'\t' '$2 != reason { reason = $2; print "skipped: " reason } { printf "%6d %s\n", $1, $3 }'
  while IFS=$'\t' read -r reason class test; do
    if { [ -z "$2" ] || grep -qxF "$class: $reason" <<< "$2"; } && ! is_required_scenario "$class" "$reason"; then
      skipped=$((skipped + 1))
    else
      failed=$((failed + 1))
      echo "unexpected skip, counted as a failure: $test: $reason"
    fi
  done < "$skips"
}

# Prints the record of a whole tier's run, which src/packaging/package adds to a release of the same commit.
# Usage: describe_tier TIER TOTALS DIRECTORY
describe_tier() {
  echo "Commit: $(git describe --always --dirty --abbrev=40 --exclude='*' 2>/dev/null || echo unknown)"
  echo "Tests of the $1 tier on Linux $(uname -r): $2"
  awk -F'\t' '{ print "Skipped: " $3 ": " $1 }' "$3/skips.tsv" | LC_ALL=C sort -u
}

# Prints the time of the run, of each project and of the 20 slowest classes.
# Usage: describe_times DIRECTORY BUILD_SECONDS
describe_times() {
  printf '\nthe run took %d min %d s, of which %d s were for the tools and the build\n' \
    $((SECONDS / 60)) $((SECONDS % 60)) "$2"
  echo "seconds of each project, summed over its jobs:"
  find "$1" -name '*.status' -exec cat {} + |
    awk '{ seconds[$1] += $4 } END { for (name in seconds) printf "%6d %s\n", seconds[name], name }' | sort -rn
  echo "seconds of the slowest classes:"
  find "$1" -name '*.trx' -exec cat {} + | LC_ALL=C awk -v RS='<' '
    /^UnitTestResult .* duration="/ {
      class = $0; sub(/.* testName="/, "", class); sub(/[("].*/, "", class); sub(/\.[^.]*$/, "", class)
      duration = $0; sub(/.* duration="/, "", duration); sub(/".*/, "", duration); split(duration, part, ":")
      seconds[class] += part[1] * 3600 + part[2] * 60 + part[3]
    }
    END { for (class in seconds) printf "%6d %s\n", seconds[class] + 0.5, class }
  ' | sort -rn | sed -n 1,20p
}

# Prints the name, message, first source line and seed of each failed test in a directory of results, in at most about
# 9 kB. CI may keep only the end of a long log.
describe_failures() {
  find "$1" -maxdepth 3 \( -name '*.trx' -o -name 'Sequence*.xml' \) -exec cat {} + | LC_ALL=C awk -v RS='<' '
    function attribute(name,  value) {
      value = $0; sub(".* " name "=\"", "", value); sub(/".*/, "", value)
      return substr(value, 1, 200)
    }
    function text(  value) { value = $0; sub(/^[^>]*>/, "", value); gsub(/&#xD;|\r/, "", value); return value }
    function first(value, pattern) {
      return match(value, pattern) ? substr(value, RSTART, RLENGTH > 150 ? 150 : RLENGTH) "\n" : ""
    }
    /^UnitTestResult / { is_failed = / outcome="Failed"/; if (is_failed) names[++n] = attribute("testName") }
    is_failed && /^Message>/ { messages[n] = text() }
    is_failed && /^StackTrace>/ { notes[n] = notes[n] first(text(), "[^/ ]+:line [0-9]+") }
    is_failed && /^StdOut>/ { notes[n] = notes[n] first(text(), "[Ss]eed[^\n]*") }
    /^\/UnitTestResult>/ { is_failed = 0 }
    /^Test .*Completed="False"/ {
      names[++n] = attribute("DisplayName"); messages[n] = "It was running when its test host crashed or hung."
    }
    END {
      shown = n > 12 ? 12 : n
      for (i = 1; i <= shown; i++) {
        room = int(8000 / shown) - length(names[i]) - length(notes[i])
        if (room > 2500) room = 2500
        details = notes[i] messages[i]
        gsub(/\n+/, "\n    ", details)
        limit = length(notes[i]) + room
        if (length(details) > limit) {
          details = substr(details, 1, limit)
          sub(/[\200-\377]*$/, " [...]", details) # leaves no partial character
        }
        print "-- " names[i] "\n    " details
      }
      if (n > shown) print "-- and " n - shown " more"
    }
  ' | unescape
}
