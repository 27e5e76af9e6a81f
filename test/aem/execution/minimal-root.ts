import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** A shell and a few programs that common distributions have. */
const PROGRAMS = ['sh', 'cat', 'env', 'id', 'ls', 'perl', 'rm', 'sleep', 'touch']

/** Builds a container root from this machine's programs and libraries. `os` goes into `/etc/os-release`. */
export function makeMinimalRoot(directory: string, os = 'little', more: readonly string[] = []): string {
  mkdirSync(join(directory, 'bin'), { recursive: true })
  mkdirSync(join(directory, 'etc'))
  mkdirSync(join(directory, 'var/lib/things'), { recursive: true })
  writeFileSync(join(directory, 'etc/os-release'), `${os}\n`)
  for (const program of [...PROGRAMS, ...more]) {
    const file = realpathSync(execFileSync('/bin/sh', ['-c', `command -v ${program}`], { encoding: 'utf8' }).trim())
    cpSync(file, join(directory, 'bin', program))
    for (const [library] of execFileSync('ldd', [file], { encoding: 'utf8' }).matchAll(/\/\S+/g)) {
      mkdirSync(join(directory, dirname(library)), { recursive: true })
      cpSync(realpathSync(library), join(directory, library))
    }
  }
  return directory
}
