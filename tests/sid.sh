# shellcheck shell=bash
# Debian's unstable suite, without a change to the system.

# Sets the array apt to an apt-get that knows only that suite, takes nothing for installed, and keeps its lists in the given folder.
# Fails where apt has no source. Further arguments are kinds of lists besides deb.
open_sid() {
  local work=$1 uri key kind
  shift
  uri=$(sed -n 's/^URIs: *//p' /etc/apt/sources.list.d/*.sources 2>/dev/null | head -1)
  key=$(sed -n 's/^Signed-By: *//p' /etc/apt/sources.list.d/*.sources 2>/dev/null | head -1)
  [ -n "$uri" ] || uri=$(sed -n 's/^deb \(\[.*\] \)\?\([^ ]*\) .*/\2/p' /etc/apt/sources.list 2>/dev/null | head -1)
  [ -n "$uri" ] || return 1
  mkdir -p "$work/lists/partial"
  for kind in deb "$@"; do echo "$kind ${key:+[signed-by=$key]} $uri sid main"; done > "$work/sid.list"
  : > "$work/status"
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sid.list" -o Dir::Etc::SourceParts=/dev/null -o "Dir::State::Lists=$work/lists"
    -o "Dir::State::status=$work/status" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o APT::Sandbox::User= -o Debug::NoLocking=1)
}
