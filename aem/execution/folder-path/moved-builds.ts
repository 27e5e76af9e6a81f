import { closeSync, readdirSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { leadsIntoVolume } from '../../data/disk/index.ts'
import { openWithin } from '../results/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { noteInOutput, type Unit } from '../unit.ts'

const BUILD_NAME = /build|^(out|debug|release)$/i
const BUILDS_COUNT_MAX = 16
/** CMake names the directory in the second line of its cache. */
const HEAD_BYTES = 4_200

/** Warns of CMake build directories in a unit's folder that were configured at another path than the unit sees. */
export function warnOfMovedBuilds(unit: Unit, { work, visibleWork }: UnitDirectory): void {
  const names = readdirSync(work).filter((name) => BUILD_NAME.test(name))
  for (const name of ['.', ...names.slice(0, BUILDS_COUNT_MAX)]) {
    const [configured, current] = [configuredPathOf(work, name), join(visibleWork, name)]
    if (configured === undefined || configured === current) continue
    noteInOutput(unit, `warning: CMake configured ${name}/ at ${configured}, but this job has it at ${current}`)
    const alternative = unit.confinement ? '' : ", or add --isolate, which keeps the folder's own path"
    noteInOutput(unit, `before you build in it, configure it again with \`cmake --fresh\`${alternative}`)
  }
}

function configuredPathOf(work: string, name: string): string | undefined {
  const cache = join(work, name, 'CMakeCache.txt')
  if (leadsIntoVolume(cache)) return undefined
  let fd: number | undefined
  try {
    fd = openWithin(work, cache)
    const head = Buffer.alloc(HEAD_BYTES)
    return /^# For build in directory: (.+)\n/m.exec(head.toString('utf8', 0, readSync(fd, head)))?.[1]
  } catch {
    // It is not a build directory.
    return undefined
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
