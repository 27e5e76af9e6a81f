import { spawnSync } from 'node:child_process'
import type { PluginCheck } from '../../overlay/contract/index.ts'

/** Reports a mail command whose first word is not a program. It does not run the command, which would send mail. */
export function checkMailCommand(command: string | undefined, setting: string): PluginCheck[] {
  const [, program] = /^\s*([\w./+-]+)(?:\s|$)/.exec(command ?? '') ?? []
  if (program === undefined) return []
  if (spawnSync('/bin/sh', ['-c', 'command -v -- "$0"', program], { stdio: 'ignore' }).status === 0) return []
  const hint = `install it in the daemon's PATH, or correct ${setting}`
  return [{ name: 'mail', state: 'failed', detail: `the program ${program} is not installed`, hint }]
}
