// Root runs only a short shell script, so it needs neither to find roost nor to read a home directory on NFS.
import { spawnSync } from 'node:child_process'
import { basename, dirname, join } from 'node:path'
import { RoostError, shellWord } from '../../overlay/index.ts'
import type { SetupChange } from './setup.ts'

/** Makes the changes in order, through sudo unless this process is root's. Throws `SERVICE_FAILED`. */
export function applySetup(changes: readonly SetupChange[]): void {
  if (changes.length === 0) return
  const isRoot = process.getuid?.() === 0
  const input = ['umask 022', 'PATH=$PATH:/usr/sbin:/sbin', ...changes.flatMap(commandsFor), ''].join('\n')
  // sudo asks for a password on the terminal, not on its standard input.
  const [program = '', ...args] = [...(isRoot ? [] : ['sudo']), '/bin/sh', '-es']
  const { status, stderr, error: cause } = spawnSync(program, args, { input, encoding: 'utf8' })
  if (status === 0) return
  const isMissing = (cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT'
  const reason = isMissing ? 'sudo is not installed' : stderr.trim().split('\n').at(-1) || 'it was interrupted'
  throw new RoostError('SERVICE_FAILED', `cannot change the system's files: ${reason}`, {
    cause,
    hint: isRoot
      ? 'fix that, and repeat the command to finish'
      : 'if you may not use sudo, have root run this command with the full path of roost; `service setup` also takes --run-as YOUR-ACCOUNT',
  })
}

function commandsFor(change: SetupChange): string[] {
  const [path, directory] = [shellWord(change.path), shellWord(dirname(change.path))]
  const isProfile = change.part === 'apparmor'
  if (change.action === 'delete')
    return [
      // A profile that is not loaded cannot be unloaded.
      ...(isProfile ? [`apparmor_parser --remove ${path} || true`] : []),
      `rm -f ${path}`,
      ...(change.path.includes('/etc/roost/')
        ? [`rmdir ${directory} ${shellWord(dirname(dirname(change.path)))} 2>/dev/null || true`]
        : []),
    ]
  // The programs that read these directories skip such a name. A profile that does not load is not installed.
  const draft = shellWord(join(dirname(change.path), `.${basename(change.path)}.new`))
  return [
    `mkdir -p ${directory}`,
    `trap ${shellWord(`rm -f ${draft}`)} EXIT`,
    `printf %s ${shellWord(change.text)} >${draft}`,
    `chmod ${change.mode} ${draft}`,
    ...(isProfile ? [`apparmor_parser --replace --skip-cache ${draft}`] : []),
    `mv -f ${draft} ${path}`,
  ]
}
