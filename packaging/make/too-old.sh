# shellcheck shell=sh
# too-old.sh NAME=VERSION...: prints a sentence for each library that is older. Standard input has the compiler's macros.
macros=$(grep -E '^#define (__GLIBC_|LINUX_VERSION_CODE)')

macro() {
        echo "$macros" | sed -n "s/^#define $1 //p"
}

version_of() {
        case $1 in
        glibc) macro '__GLIBC_MINOR__' | sed "s/^/$(macro __GLIBC__)./" ;;
        linux-headers) macro LINUX_VERSION_CODE | while read -r code; do echo $((code >> 16)).$((code >> 8 & 255)); done ;;
        *) $PKG_CONFIG --modversion "$1" ;;
        esac
}

for pair; do
        name=${pair%=*} oldest=${pair#*=}
        found=$(version_of "$name")
        printf '%s\n' "$oldest" "$found" | sort -C -V || echo "failoverd needs $name $oldest or later, and found ${found:-none}."
done
