#!/bin/sh
# Builds the named projects of the directory examples, with their drivers, below the directory that is
# the first argument. Compiler warnings are errors. It prints the variables for the tests, as shell
# commands.
#
# A language whose tools or registry cannot be had gets no variable, and its tests are skipped.
# Anything else that fails is an error, such as a wrong pin or an example that does not build.
set -eu
mkdir -p "${1:?usage: install-examples.sh DIRECTORY [c] [java] [rust]}"
dir=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")"
drivers=$PWD/drivers
examples=$PWD/../../examples
exec 3>&1 >&2

have() { command -v "$1" >/dev/null; }

# copy enters a copy of an example, so that the clone gets no build products.
copy() {
	rm -rf "${dir:?}/$1"
	cp -R "$examples/$1" "$dir/$1"
	cd "$dir/$1"
}

build_c() {
	copy c
	if ! have make || ! printf '#include <nats/nats.h>\nint main() { nats_Close(); }\n' | cc -std=c23 -x c -o probe - -lnats; then
		echo "make, a C23 compiler or nats.c (libnats-dev) is not available"
		return
	fi
	cp "$drivers/driver.c" .
	echo 'driver: driver.o $(OBJECTS)' >driver.mk
	make -s -B -f Makefile -f driver.mk CFLAGS='-O1 -Werror' example driver
	echo "export KVORUM_TEST_C_EXAMPLE='$PWD'" >&3
}

build_java() {
	copy java
	# The probe runs outside the project, so that a wrong pin is not taken for a missing registry.
	mvn="mvn --batch-mode --quiet"
	if ! have mvn || ! $mvn --version | awk -F . '{ exit !($1 > 3 || $2 >= 10) }' ||
		! javac --release 25 -version >/dev/null ||
		! (cd "$dir" && $mvn org.apache.maven.plugins:maven-resources-plugin:3.5.0:help >/dev/null); then
		echo "JDK 25 with Maven 3.10, or its package registry, is not available"
		return
	fi
	cp "$drivers/Driver.java" src/main/java/example
	$mvn -Dmaven.compiler.failOnWarning=true compile
	echo "export KVORUM_TEST_JAVA_EXAMPLE='$PWD'" >&3
}

build_rust() {
	copy rust
	minimum=$(sed -n 's/^rust-version = "1\.\(.*\)"/\1/p' Cargo.toml)
	if ! have cargo || [ "$(cargo --version | cut -d . -f 2)" -lt "$minimum" ] ||
		! (cd "$dir" && cargo info --quiet async-nats >/dev/null); then
		echo "Rust 1.$minimum with Cargo, or its package registry, is not available"
		return
	fi
	mkdir src/bin
	cp "$drivers/driver.rs" src/bin
	printf '\n[lints.rust]\nwarnings = "deny"\n' >>Cargo.toml
	if cargo fmt --version >/dev/null 2>&1; then
		cargo fmt --check
	fi
	# As a wrapper, Clippy runs within the build. "cargo clippy" would go through all dependencies again.
	if clippy-driver --version >/dev/null 2>&1; then
		export RUSTC_WORKSPACE_WRAPPER=clippy-driver
	fi
	export CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0
	cargo build --quiet --bins
	target=${CARGO_TARGET_DIR:-target}
	cp "$target/debug/kvorum-example" "$target/debug/driver" .
	echo "export KVORUM_TEST_RUST_EXAMPLE='$PWD'" >&3
}

for language; do
	case $language in
	c | java | rust) "build_$language" ;;
	*)
		echo "unknown example: $language"
		exit 2
		;;
	esac
done
