import { expect } from 'vitest'
import { GridNode, type Grid } from './grid.ts'
import type { Build } from './release.ts'

/** Runs once the whole grid has stopped, and restarted as the current version. */
export type Check = () => Promise<void>

export interface Writer {
  readonly grid: Grid
  /** The old version, which the grid runs. */
  readonly build: Build
  readonly cleanUp: AsyncDisposableStack
}

export interface Format {
  readonly name: string
  /** The oldest tested commit that can write it. */
  readonly since: string
  /** Set if this machine cannot write it. */
  readonly isSkipped?: boolean
  readonly write: (writer: Writer) => Promise<Check>
}

export const UP_ALONE = 'up --detach --name alone --listen 127.0.0.1 --port 0 --api-port 0'

/** Runs commands now, and returns a check that they still print the same values. They may print more fields. */
export async function remember(node: GridNode, ...lines: string[]): Promise<Check> {
  const before = await Promise.all(lines.map((line) => node.runAll(line)))
  return async () => {
    for (const [index, line] of lines.entries())
      await expect.poll(() => node.runAll(line), { message: line, interval: 2_000 }).toMatchObject(before[index])
  }
}

/** Creates a machine outside the grid, with the old version installed. */
export function addMachine({ build, cleanUp }: Writer, name: string): GridNode {
  const machine = new GridNode(name)
  machine.install(build.entry)
  cleanUp.defer(() => machine.run('down').then(() => machine.end()))
  return machine
}
