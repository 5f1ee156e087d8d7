# shellcheck shell=bash
# Gives access to Debian unstable without changing the system.

# Sets the array apt to an apt-get command that uses only unstable, ignores installed packages, and keeps its lists
# in the given folder. Further arguments are list types in addition to deb. Fails if apt has no source.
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
