import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { onTestFinished, vi, type MockInstance } from 'vitest'

type SyncCall = Extract<keyof typeof fs, `${string}Sync`>

/** A fault lasts until it is repaired, or its test ends. */
export interface Fault {
  repair(): void
}

/** Makes a function of `node:fs` fail with an errno, for the calls whose first argument passes `isHit`. */
export function failCalls(name: SyncCall, code: string, isHit: (target: string) => boolean = () => true): Fault {
  const real = fs[name] as (...parameters: unknown[]) => never
  const spy = vi.spyOn(fs, name as 'rmSync').mockImplementation((target, ...rest) => {
    if (isHit(pathOf(target))) throw errnoError(code)
    return real(target, ...rest)
  })
  return install(spy)
}

/** Makes the asynchronous flushes of the paths that pass `isHit` fail with EIO. It is called for every flush. */
export function failFlushes(isHit: (path: string) => boolean = () => true): Fault {
  const { open } = fs.promises
  const spy = vi.spyOn(fs.promises, 'open').mockImplementation(async (path, ...rest) => {
    const file = await open(path, ...rest)
    const sync = file.sync.bind(file)
    file.sync = () => (isHit(String(path)) ? Promise.reject(errnoError('EIO')) : sync())
    return file
  })
  return install(spy)
}

function install(spy: MockInstance): Fault {
  const repair = (): void => {
    spy.mockRestore()
    syncBuiltinESMExports()
  }
  syncBuiltinESMExports()
  onTestFinished(repair)
  return { repair }
}

/** Resolves a descriptor to its path where the system can. */
function pathOf(target: unknown): string {
  const link = `/proc/self/fd/${String(target)}`
  return typeof target === 'number' && fs.existsSync(link) ? fs.readlinkSync(link) : String(target)
}

function errnoError(code: string): Error {
  return Object.assign(new Error(`${code}: the disk failed`), { code })
}
