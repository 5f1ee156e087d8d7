# shellcheck shell=bash
# The part of tests/run that runs the jobs of tests/jobs.sh side by side.

jobs=()
declare -A job_project job_load job_share job_options job_classes job_is_extra job_stage job_failures job_is_omitted
stage=0
capacity=$(($(nproc) * 10))
servers_load=6

# Defines a job, unless its project is not selected. tests/jobs.sh describes the arguments.
job() {
  local name=$1 word
  runs "$2" || return 0
  jobs+=("$name")
  job_project[$name]=EtcdNet.$2 job_load[$name]=$3 job_stage[$name]=$stage job_options[$name]='' job_classes[$name]=''
  case $3 in
    idle) job_share[$name]=0 ;;
    alone) job_share[$name]=$capacity ;;
    *) job_share[$name]=$(($3 < capacity ? $3 : capacity)) ;;
  esac
  for word in "${@:4}"; do
    if [[ $word == *=* || $word == online ]]; then job_options[$name]+=" $word"; else job_classes[$name]+=" $word"; fi
  done
}

# Defines a job that takes no tests from the others: it repeats some with other settings, or runs those of one
# tier. The option only=FILTER narrows it.
extra_job() { job "$@"; job_is_extra[$1]=1; }

# Makes the following jobs wait for all earlier ones.
barrier() { stage=$((stage + 1)); }

# Keeps only the jobs that failed, given as the lines of failed.tsv, and narrows each to its failed tests.
keep_failed_jobs() {
  local name test
  local -A is_whole=()
  while IFS=$'\t' read -r name _ test; do
    [ -n "${job_project[$name]:-}" ] || reject "the job $name failed, but does not run with these options"
    if [ -z "$test" ]; then is_whole[$name]=1; else job_failures[$name]+="|FullyQualifiedName=$test"; fi
  done <<< "$1"
  for name in "${!is_whole[@]}"; do job_failures[$name]=''; done
  for name in "${jobs[@]}"; do [ -n "${job_failures[$name]+set}" ] || job_is_omitted[$name]=1; done
}

# Prints the test filter of a job.
filter_of() {
  local name=$1 project=${job_project[$1]} own other class conditions=() alternatives=()
  if [ -n "${job_failures[$name]:-}" ]; then echo "${job_failures[$name]#|}"; return; fi
  for own in ${job_classes[$name]}; do alternatives+=("FullyQualifiedName~$project.$own"); done
  [ ${#alternatives[@]} = 0 ] || conditions+=("($(IFS='|'; echo "${alternatives[*]}"))")
  for other in "${jobs[@]}"; do
    [[ $other != "$name" && ${job_project[$other]} == "$project" ]] || continue
    [ -z "${job_is_extra[$name]:-}${job_is_extra[$other]:-}" ] || continue
    for class in ${job_classes[$other]}; do
      for own in ${job_classes[$name]:-.}; do
        [[ $own != . && $class != "$own"* ]] || conditions+=("FullyQualifiedName!~$project.$class")
      done
    done
  done
  if [[ ${job_options[$name]} =~ only=([^ ]+) ]]; then
    conditions+=("${BASH_REMATCH[1]}")
  elif [ -z "$filter" ]; then
    [[ $tier = release && -z ${job_is_extra[$name]:-} ]] || conditions+=('tier!=release')
    [ "$tier" != default ] || conditions+=('tier!=full')
  fi
  [ $fast = 0 ] || conditions+=('needs!=tools')
  [ -z "$filter" ] || conditions+=("($filter)")
  (IFS='&'; echo "${conditions[*]}")
}

# A namespace gives a job its own ports and mounts, so that jobs cannot take each other's.
isolate=(unshare --net --mount sh -c 'ip link set lo up && exec "$@"' job)
can_isolate() { "${isolate[@]}" true 2> /dev/null; }

# Runs a job, and saves its log, results, exit code and times in the given directory.
run_job() {
  local name=$1 results=$2 project=${job_project[$1]} option hang=6m status=0
  local launcher=("${isolate[@]}") variables=() arguments=() settings=() selection
  for option in ${job_options[$name]}; do
    case $option in
      online) launcher=() ;;
      hang=*) hang=${option#*=} ;;
      threads=*) settings=(-- "xUnit.MaxParallelThreads=${option#*=}") ;;
      [A-Z]*) variables+=("$option") ;;
    esac
  done
  # The executable may not be built yet.
  ! is_unit_project "$project" || [ $publishes = 0 ] || variables=(-u ETCDNET_BINARY "${variables[@]}")
  if [ "${job_load[$name]}" = idle ]; then
    # At the lowest priority, a test host can take minutes to start.
    launcher+=(nice -n 19) variables+=(VSTEST_CONNECTION_TIMEOUT=1200) hang=40m
  fi
  selection=$(filter_of "$name")
  [ -z "$selection" ] || arguments=(--filter "$selection")
  local TIMEFORMAT='%0R %0U %0S' start=$SECONDS
  # Passing the assembly avoids evaluating the project again, which takes seconds.
  { time "${launcher[@]}" env "${variables[@]}" \
    dotnet test "artifacts/bin/$project/release/$project.dll" "${arguments[@]}" \
    --logger "trx;LogFileName=$name.trx" --logger "console;verbosity=minimal" --results-directory "$results" \
    --blame-hang-timeout "$hang" --blame-hang-dump-type none "${settings[@]}" \
    < /dev/null > "$results/$name.log" 2>&1 || status=$?; } 2> "$results/$name.time"
  echo "$project $status $start $(< "$results/$name.time")" > "$results/$name.status"
  rm "$results/$name.time"
}

# Succeeds if a job can start beside the running ones. Reads the variables of run_jobs.
can_start() {
  local name=$1 other used=0
  if [ -n "${running[servers]:-}" ]; then
    is_unit_project "${job_project[$name]}" || return 1
    used=$servers_load
  fi
  for other in "${pending[@]}"; do ((job_stage[$other] >= job_stage[$name])) || return 1; done
  for other in "${!running[@]}"; do
    [ "$other" != servers ] || continue
    ((job_stage[$other] >= job_stage[$name])) || return 1
    used=$((used + job_share[$other]))
    [[ ${job_load[$name]} != idle || ${job_load[$other]} != idle ]] || return 1
    # Without namespaces, two jobs that start servers could choose the same port.
    [ ${#isolate[@]} != 0 ] || is_unit_project "${job_project[$name]}" || is_unit_project "${job_project[$other]}" ||
      return 1
  done
  ((used + job_share[$name] <= capacity || job_share[$name] == 0))
}

# Runs a command in the background, and reports its end to run_jobs as "NAME EXIT_CODE".
start() {
  {
    trap - INT # a job in the background would ignore Ctrl-C
    trap "echo $1 \$? >&$ends" EXIT
    "${@:2}"
  } &
  running[$1]=$!
}

# Ends the descendants of a process.
end_children() {
  local child
  for child in $(cat /proc/"$1"/task/*/children 2> /dev/null); do
    end_children "$child"
    kill "$child" 2> /dev/null || true
  done
}

# Runs all jobs, and saves their results in the given directory. Jobs that start servers wait for build_servers.
# Sets $is_aborted if some jobs could not run.
run_jobs() {
  local results=$1 name index status ends pending=() reported=$SECONDS
  local -A running=()
  for name in "${jobs[@]}"; do [ -n "${job_is_omitted[$name]:-}" ] || pending+=("$name"); done
  mkdir -p "$results"
  can_isolate || isolate=()
  mkfifo "$results/ends" && exec {ends}<> "$results/ends" && rm "$results/ends"
  [ "$round" != 1 ] || start servers build_servers
  while ((${#pending[@]} + ${#running[@]} > 0)); do
    for index in "${!pending[@]}"; do
      name=${pending[$index]}
      can_start "$name" || continue
      start "$name" run_job "$name" "$results"
      unset "pending[$index]"
    done
    if ! read -r -t 10 -u "$ends" name status; then
      # A process that was killed cannot report its end.
      for name in "${!running[@]}"; do kill -0 "${running[$name]}" 2> /dev/null || echo "$name 137" >&"$ends"; done
      if ((SECONDS - reported >= progress_seconds)); then
        report "running: ${!running[*]}; jobs waiting: ${#pending[@]}"
        reported=$SECONDS
      fi
      continue
    fi
    [ -n "${running[$name]:-}" ] || continue
    unset "running[$name]"
    if [ "$status" != 0 ]; then
      echo "stopping after the running jobs, because $name failed with exit code $status"
      pending=() is_aborted=1
    elif [ "$name" != servers ]; then
      describe_job "$results" "$name"
      reported=$SECONDS
    fi
  done
  exec {ends}>&-
}
