import { quote } from '../shell.ts'

const LOGIN_SHEBANG = /^#! ?(\/[\w/.-]*\/(?:bash|env -S bash) +(?:--login|-[a-z]*l[a-z]*)) *\n/
/** Profiles may replace the PATH, and those of module systems replace BASH_ENV, which would have repaired it. */
const RESTORE = `case $PATH in *"$ROOST_PATH"*) ;; *) PATH=$ROOST_PATH:$PATH ;; esac; unset ROOST_PATH
export BASH_ENV="$ROOST_TOOLS/module.sh"; . "$BASH_ENV"`

/**
 * Returns a command prefix for a `#!/bin/bash -l` script, which restores the job's PATH, `srun` and `module` after the
 * profiles have run. The script is sourced, so that it keeps the functions that they define.
 */
export function loginShellOf(script: string): string | undefined {
  const shell = LOGIN_SHEBANG.exec(script)?.[1]
  return shell && `env ROOST_PATH="$PATH" ${shell} -c ${quote(`{ ${RESTORE}; } 2>/dev/null; . "$0"`)} `
}
