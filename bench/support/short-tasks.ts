import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { row, timeMs } from './report.ts'

const FILE_BYTES = 20_000

/** A grid whose machines belong to different members, as its first member uses it. */
export interface MembersGrid {
  readonly dir: string
  /** The machines' names. The first is the user's own. */
  readonly names: readonly string[]
  /** Runs a Bash script on the first machine, in `dir`, with `roost` on the path. */
  run(script: string): Promise<unknown>
}

/** Compares an array of `true` on another member's machine with one on the user's own. */
export async function guest({ dir, names: [own, other], run }: MembersGrid, count: number): Promise<void> {
  writeFileSync(join(dir, 'true.yaml'), "run: ['true']\n")
  const rateOn = async (name: string | undefined, size: number): Promise<number> => {
    const script = `roost wait "$(roost submit --array 1-${size} --where 'Name == "${name}"' true.yaml)"`
    return (1_000 * size) / (await timeMs(() => run(script)))
  }
  // The first array warms up the controller.
  await rateOn(other, Math.ceil(count / 10))
  const ownRate = await rateOn(own, count)
  row(`array of ${count} on the user's own machine`, [ownRate], '/s')
  row("on another member's (target: ratio 0.8)", [await rateOn(other, count)], '/s', ownRate)
}

/** Compares `--each` over new files, from sending them to having the results, with GNU parallel on one machine. */
export async function each({ dir, run }: MembersGrid, count: number): Promise<void> {
  const folder = join(dir, 'each')
  mkdirSync(join(folder, 'in'), { recursive: true })
  for (let index = 0; index < count; index++)
    writeFileSync(join(folder, 'in', `${index}.txt`), randomBytes(FILE_BYTES / 2).toString('hex'))
  const secondsOf = async (script: string): Promise<number> => {
    const out = join(folder, 'out')
    mkdirSync(out)
    const tookMs = await timeMs(() => run(`cd each; ${script}`))
    if (readdirSync(out).length !== count) throw new Error(`results are missing after: ${script}`)
    rmSync(out, { recursive: true })
    return tookMs / 1_000
  }
  const command = `'gzip -c {} >out/{/}.gz'`
  const hasParallel = await run('command -v parallel').then(
    () => true,
    () => false,
  )
  const localS = hasParallel ? await secondsOf(`parallel --will-cite ${command} ::: in/*`) : undefined
  if (localS === undefined) console.log('  GNU parallel is not installed')
  else row(`GNU parallel, gzip of ${count} files`, [localS], 's')
  row(
    '--each, results back (target: ratio 2)',
    [await secondsOf(`roost run --each 'in/*' -- sh -c ${command}`)],
    's',
    localS,
  )
}
