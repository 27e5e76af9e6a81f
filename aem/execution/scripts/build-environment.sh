# Builds a software environment in ./env from ./files.tar. Progress and errors go to stderr. Prints the variables of the
# activated environment to stdout, each followed by a NUL byte.
#
# Arguments: the kind of file (requirements, project or conda), and the path of uv or micromamba.

set -e
kind=$1 tool=$2 root=$PWD
exec 3>&1 >&2
umask 022
tar -xmof files.tar
rm -f files.tar
main=files/$(cat main)
file=./${main##*/}
cd "${main%/*}"

# Keep downloads with this build, so that it cannot affect another one.
export UV_CACHE_DIR="$root/cache" MAMBA_ROOT_PREFIX="$root/cache" CONDA_PKGS_DIRS="$root/cache/pkgs"
export UV_PYTHON_INSTALL_DIR="$root/python" UV_PROJECT_ENVIRONMENT="$root/env" NO_COLOR=1
# An isolated unit cannot write bytecode to the environment, and would compile it at every start.
export UV_COMPILE_BYTECODE="${UV_COMPILE_BYTECODE:-1}"

# The submitter adds the settings for which the file has no syntax. They may use $tool, and name a translation as $file.
# shellcheck source=/dev/null
[ ! -e .roost-build-settings ] || . ./.roost-build-settings

if [ "$kind" = conda ]; then
  # micromamba recognises YAML only by a lower-case extension.
  case $file in *.yml | *.yaml) ;; *) cp "$file" "$file.yml" && file=$file.yml ;; esac
  "$tool" create --yes --prefix "$root/env" --file "$file"
  activate=$("$tool" shell activate --shell posix --prefix "$root/env")
  # Packages' activation scripts assume bash. The empty environment keeps secrets out of the output.
  env -i PATH="$PATH" "$(command -v bash || echo sh)" -c "$activate
env -0 >&3"
else
  if [ "$kind" = project ] && [ -e uv.lock ]; then
    "$tool" sync --no-install-project
  else
    "$tool" venv --quiet "$root/env"
    "$tool" pip install --python "$root/env" --requirement "$file"
  fi
  printf '%s\0' "VIRTUAL_ENV=$root/env" "PATH=$root/env/bin" >&3
fi

# A root daemon may later give the member another user id.
chmod -R u+rwX,go+rX "$root"
rm -rf "$root/cache"
# The environment is recorded as complete next, which must still be true after a power failure.
sync -f "$root" 2>/dev/null || true
