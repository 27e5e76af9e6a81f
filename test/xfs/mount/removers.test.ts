import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Removers } from '../../../xfs/mount/removers.ts'

const name = { at: 1, path: 'a' }
const onLinux = test.runIf(process.platform === 'linux')

onLinux('all threads of a process are one remover, and another process is another', () => {
  const removers = new Removers()
  const [first, second] = readdirSync('/proc/self/task').map((thread) => removers.identify(name, Number(thread), false))
  expect(first).toBeGreaterThan(0)
  expect(second).toBe(first)
  expect(removers.identify(name, process.ppid, false)).not.toBe(first)
  expect(removers.identify(name, 0, false)).toBeUndefined()
})

onLinux('a file is scratch only if its creator removes it before the directory is listed', () => {
  const isScratch = (thread: number, listed: number, isDirectory = false): boolean => {
    const removers = new Removers()
    removers.noteCreated(name, process.pid)
    removers.noteListed(listed)
    removers.noteCreated({ at: 1, path: 'b' }, process.pid)
    return removers.identify(name, thread, isDirectory) === 0
  }
  expect(isScratch(process.pid, 2)).toBe(true)
  expect([isScratch(process.pid, 1), isScratch(process.ppid, 2), isScratch(process.pid, 2, true)]).not.toContain(true)
})
