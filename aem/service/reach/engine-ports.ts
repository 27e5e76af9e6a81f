import { readdir, readFile } from 'node:fs/promises'
import { ownsPort } from '../../execution/index.ts'
import { COMMANDS_DIRECTORY_PREFIX } from '../../slurm/index.ts'

/**
 * Checks that a TCP port belongs to a workflow engine: a program that was started with `roost slurm env` on its PATH.
 * The workers that dask-jobqueue and Parsl submit connect back to it.
 */
export async function isEnginePort(port: number): Promise<boolean> {
  const engines = new Set<number>()
  const parents = new Map<number, number>()
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name)).map(Number)) {
    const variables = (await readOfProcess(pid, 'environ')).split('\0')
    if (variables.some((text) => text.startsWith('PATH=') && text.includes(COMMANDS_DIRECTORY_PREFIX))) engines.add(pid)
    else parents.set(pid, Number(/^PPid:\t(\d+)/m.exec(await readOfProcess(pid, 'status'))?.[1]))
  }
  // A child that sets its title, as Parsl's interchange does, overwrites its environment.
  const children = [...parents].flatMap(([pid, parent]) => (engines.has(parent) ? [pid] : []))
  return ownsPort(port, () => [...engines, ...children])
}

/** Returns no text if the process has ended, or is another user's. */
function readOfProcess(pid: number, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, 'latin1').catch(() => '')
}
