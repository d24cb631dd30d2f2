#!/bin/sh
# Stands in for `node` and `npm` in the tests of the build script, which link to it from ROOT/bin.
# ROOT/failure has the first argument of the command that fails.
set -eu
PATH=/usr/bin:/bin
root="$(dirname "$0")/.."

if [ "$1" = ci ]; then
  echo "$*" >> "$root/npm.log"
fi
if [ -f "$root/failure" ] && [ "$(cat "$root/failure")" = "$1" ]; then
  echo "planned failure" >&2
  exit 1
fi
case "$1" in
  --version) cat "$root/version" ;;
  ci) rm -rf node_modules && mkdir node_modules ;;
  bundler/main.js) mkdir -p "$2/chat/assets" && cp chat/app.js "$2/chat/assets" ;;
esac
