# shellcheck shell=bash
# The part of tests/run that shows its progress.

progress_seconds=20
# Matches the line that the build writes to its log for each finished project.
built_project='^  EtcdNet[A-Za-z.]* -> '

# Prints a line with the time since the start of the run.
report() { printf '%3d:%02d  %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"; }

# Runs a command, and reports regularly what it does and how far the build has come.
# Usage: with_progress ACTIVITY COMMAND...
with_progress() {
  local owner=$BASHPID status=0 reporter stop built
  # The reporter ends when this pipe has a line. A signal would leave its sleep process behind.
  exec {stop}<> <(:)
  {
    trap - INT # a job in the background would ignore Ctrl-C
    while ! read -r -t $progress_seconds -u "$stop" && kill -0 $owner 2> /dev/null; do
      built=$(grep -sc "$built_project" artifacts/build.log) || built=0
      report "$1; projects built: $built"
    done
  } &
  reporter=$!
  "${@:2}" || status=$?
  echo >&"$stop"
  wait $reporter
  exec {stop}>&-
  return $status
}
