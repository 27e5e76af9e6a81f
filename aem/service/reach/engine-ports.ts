import { readdir, readFile } from 'node:fs/promises'
import { ownsPort } from '../../execution/index.ts'
import { COMMANDS_DIRECTORY_PREFIX } from '../../slurm/index.ts'

/**
 * Checks that a TCP port belongs to a workflow engine: a program that was started with `roost slurm env` on its PATH.
 * The workers that dask-jobqueue and Parsl submit connect back to it.
 */
export function isEnginePort(port: number): Promise<boolean> {
  return ownsPort(port, findEngines)
}

/** Lists the engines and their children. A child that sets its title, as in Parsl, overwrites its environment. */
async function findEngines(): Promise<number[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name)).map(Number)
  const hasCommands = async (pid: number): Promise<boolean> =>
    (await readOfProcess(pid, 'environ'))
      .split('\0')
      .some((variable) => variable.startsWith('PATH=') && variable.includes(COMMANDS_DIRECTORY_PREFIX))
  const withChildren = async (pid: number): Promise<number[]> => {
    if (!(await hasCommands(pid))) return []
    const children = await readOfProcess(pid, `task/${pid}/children`)
    return [pid, ...children.split(' ').filter(Boolean).map(Number)]
  }
  return [...new Set((await Promise.all(pids.map(withChildren))).flat())]
}

/** Returns no text if the process has ended, or is another user's. */
function readOfProcess(pid: number, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, 'latin1').catch(() => '')
}
