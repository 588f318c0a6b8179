#!/usr/bin/env bash
# Installs the missing ones of these Debian packages, or says what is missing. It starts no service.
# Usage: setup.sh [--rust] PACKAGE...   With --rust, it also sees to a Rust compiler that can build this clone.
set -euo pipefail
cd "$(dirname "$0")/../.."

fail() { echo "setup: $*" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }

install() {
  local package missing=() sudo=()
  for package in "$@"; do
    [[ $(dpkg-query -W -f '${Status}' "$package" 2>/dev/null) == *'ok installed'* ]] || missing+=("$package")
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  if [ "$(id -u)" != 0 ]; then
    sudo=(sudo)
    echo "setup: root is needed to install ${missing[*]}"
    { has sudo && sudo true; } || fail "as root, run: apt-get install ${missing[*]}"
  fi
  echo "setup: installing ${missing[*]}"
  "${sudo[@]}" apt-get update -q
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get install -y -q --no-install-recommends "${missing[@]}"
}

check_compilers() {
  local needed found
  needed=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
  { has cargo && found=$(rustc --version | cut -d' ' -f2); } || fail "Rust $needed is missing: see https://rustup.rs"
  printf '%s\n' "$needed" "$found" | sort -CV || fail "Rust $found is older than $needed: see https://rustup.rs"
  has clang++ || has g++ || fail "a C++ compiler is missing: install clang"
}

needs_rust=false rust=()
if [ "$1" = --rust ]; then
  needs_rust=true
  shift
  # Debian's own compilers are too old. From release 13 on it has rustup, which reads rust-toolchain.toml.
  has cargo || grep -qs '^12\.' /etc/debian_version || rust=(rustup)
fi
if has apt-get; then install "$@" "${rust[@]}"; else echo "setup: this is not Debian; you need the equivalents of $*"; fi
if $needs_rust; then check_compilers; fi
