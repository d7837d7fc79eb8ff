# shellcheck shell=sh disable=SC2154
# Prepares the folder $work below $build for a package: copies the sources to $tree, and has objects in $work/objects.

objects=${OBJECTS:-$build}

# The package has objects and flags of its own: the variables of a make that runs this must not reach it.
unset MAKEFLAGS MFLAGS MAKELEVEL

# Tests ask for the package at the same time.
mkdir -p "$build"
exec 9>"$work.lock"
flock 9

# Objects stay from one time to the next, outside of the tree, as long as they are made in the same way.
if [ -n "$(find Makefile packaging/make packaging/debian/rules packaging/rpm -newer "$work/log" 2>&1)" ]; then
        rm -rf "$work"
fi
# The tests set OBJECTS to the folder of their build, so that nothing is compiled twice.
if [ -n "${OBJECTS:-}" ]; then
        mkdir -p "$work/objects"
        (cd "$OBJECTS" && find actions conf daemon election netlink packaging system -name '*.o' ! -name version.o \
                -exec cp -p --parents -t "$work/objects" {} +)
fi
rm -rf "$tree"
mkdir -p "$tree"
tar --exclude=./build --exclude=./.git --exclude="./${build##*/}" --exclude="./${objects##*/}" -cf - . | tar -xf - -C "$tree"
