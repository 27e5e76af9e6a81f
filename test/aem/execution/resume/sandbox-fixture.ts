import { execSync } from 'node:child_process'
import { temporaryDirectory } from '../fixture.ts'

/** Returns a directory with every kind of entry that a checkpoint must preserve. */
export function variedSandbox(): string {
  const cwd = temporaryDirectory()
  const script = `set -e
    mkdir -p state/deep empty closed; echo seven >'state/deep/step -ü
7'; echo odd >"$(printf 'é\\377')"; echo long >${'n'.repeat(200)}
    echo '#!/bin/sh' >run.sh; chmod 2750 run.sh; ln run.sh state/same; ln -s /etc/passwd outside
    truncate -s 9M sparse; echo end >>sparse; touch nothing; touch -d 2099-01-01 future
    touch -d 2020-01-01 closed/file; chmod 1777 empty; chmod 500 closed`
  execSync(script, { cwd })
  return cwd
}

export function listingOf(cwd: string): string {
  const list = 'find . -mindepth 1 -printf "%p %y %m %n %T@ %l\\n" | sort; find . -type f -exec cksum {} + | sort'
  return execSync(list, { cwd, encoding: 'latin1', env: { ...process.env, LC_ALL: 'C' } })
}
