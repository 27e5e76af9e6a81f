import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DAEMON_NODE_FLAGS } from '../../node/client/index.ts'
import { isBuilt } from '../../test/support/entry.ts'

/** Number of nodes that start concurrently, as in a dev grid. */
const STARTS_AT_ONCE = 4

export interface BareNode {
  readonly pid: number
  /** Asks the node for its number of open connections. */
  connectionsCount(): Promise<number>
}

/** Starts bare libp2p nodes that bootstrap from the first one, calls `run`, and always stops them afterwards. */
export async function withBareNodes(count: number, run: (nodes: readonly BareNode[]) => Promise<void>): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), 'roost-bench-'))
  const children: ChildProcess[] = []
  try {
    const contacts = await start(join(home, '1'), [], children)
    const waiting = Array.from({ length: count - 1 }, (_, index) => index + 2)
    const work = async (): Promise<void> => {
      for (let number = waiting.shift(); number !== undefined; number = waiting.shift())
        await start(join(home, String(number)), contacts.slice(0, 1), children)
    }
    await Promise.all(Array.from({ length: STARTS_AT_ONCE }, work))
    await run(children.map(nodeOf))
  } finally {
    for (const child of children) child.kill('SIGKILL')
    rmSync(home, { recursive: true, force: true })
  }
}

async function start(
  directory: string,
  contacts: readonly string[],
  children: ChildProcess[],
): Promise<readonly string[]> {
  const script = join(import.meta.dirname, 'bare-stack.ts')
  // A bundled daemon does not load Node's type stripper, which uses several MB, so the baseline must not either.
  const stripped = isBuilt ? ['--input-type=module', '--eval', stripTypeScriptTypes(readFileSync(script, 'utf8'))] : []
  const child = spawn(process.execPath, [...DAEMON_NODE_FLAGS, ...stripped, script, directory, ...contacts], {
    cwd: import.meta.dirname,
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  })
  children.push(child)
  let text = ''
  child.stdout!.setEncoding('utf8').on('data', (part: string) => (text += part))
  while (!text.endsWith('\n\n')) {
    const [output] = await Promise.race([once(child.stdout!, 'data'), once(child, 'exit')])
    if (typeof output !== 'string') throw new Error('a bare libp2p node exited during start-up')
  }
  return text.trim().split('\n')
}

function nodeOf(child: ChildProcess): BareNode {
  return {
    pid: child.pid!,
    async connectionsCount() {
      const reply = once(child, 'message')
      child.send('connections')
      return Number((await reply)[0])
    },
  }
}
