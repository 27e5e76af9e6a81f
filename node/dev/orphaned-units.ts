import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * Kills a stopped dev grid's remaining job processes, which outlive their daemons by design, before their sandboxes are
 * removed. Units are recognised by `ROOST_SANDBOX` and shims by their process title. This needs Linux's /proc;
 * elsewhere units run until they exit.
 */
export async function killOrphanedUnits(dir: string): Promise<number> {
  const marks = [`\0ROOST_SANDBOX=${join(dir, '/')}`, `\0roost-shim ${join(dir, '/')}`]
  const pids = (await readdir('/proc').catch(() => [])).filter((name) => /^\d+$/.test(name)).map(Number)
  const ended = await Promise.all(
    pids.map(async (pid) => {
      const contents = await Promise.all(
        ['environ', 'cmdline'].map((file) => readFile(`/proc/${pid}/${file}`, 'utf8').catch(() => '')),
      )
      const text = `\0${contents.join('\0')}`
      if (pid === process.pid || !marks.some((mark) => text.includes(mark))) return false
      try {
        return process.kill(pid, 'SIGKILL')
      } catch {
        // The process has just exited.
        return false
      }
    }),
  )
  return ended.filter(Boolean).length
}
