#!/usr/bin/env bash
# Compiles the packages' binary into TARGET/dist/quorate, with profile-guided optimisation or without.
# Usage: compile.sh TARGET on|off
set -euo pipefail
cd "$(dirname "$0")/../.."
target=$1 host=$(rustc --print host-tuple)
training=$target/training

fail() { echo "compile: $*" >&2; exit 1; }

# With --target, the flags do not reach build scripts. Both builds need it, or their symbols would differ.
# rustc keeps unused sections in an instrumented program, but those of RocksDB refer to code that is not built.
compile() {
  RUSTFLAGS="${RUSTFLAGS:-} $1" cargo rustc --locked --profile dist --package quorate-cli --bin quorate \
    --target "$host" --target-dir "$target" -- -Clink-arg=-Wl,--gc-sections
  install -D "$target/$host/dist/quorate" "$2"
}

# A profile's format changes with LLVM's major version, so another llvm-profdata would not do.
find_profdata() {
  local tool version
  version=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
  for tool in llvm-profdata "llvm-profdata-$version" "$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata"; do
    if [[ $("$tool" merge --version 2>/dev/null) == *"LLVM version $version."* ]]; then echo "$tool"; return; fi
  done
  return 1
}

case $2 in
  off) compile "" "$target/dist/quorate"; exit ;;
  on) ;;
  *) fail "PGO is $2, but must be on or off" ;;
esac
profdata=$(find_profdata || { rustup component add llvm-tools >&2 && find_profdata; }) \
  || fail "the llvm-profdata of this Rust compiler is missing: install Rust with rustup, or set PGO=off for a slower binary"

compile "-Cprofile-generate=$training/unused" "$training/quorate"
# The name makes Cargo compile again exactly when the code or the training has changed.
profile=$training/$(cat "$training/quorate" cluster/package/tra*.py | sha256sum | cut -c1-12).profdata
if [ ! -e "$profile" ]; then
  rm -rf "$training"/{raw,*.profdata}
  python3 cluster/package/train.py "$training/quorate" "$training/raw"
  "$profdata" merge --output "$profile" "$training/raw"
fi
compile "-Cprofile-use=$profile" "$target/dist/quorate"
