import { randomUUID } from 'node:crypto'
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { RoostError } from '../../../overlay/error/index.ts'
import { SELECTION_DEFAULTS } from '../../../overlay/selection/index.ts'
import { Simulation } from '../../engine/index.ts'
import { uniformPopulation } from '../../population/index.ts'
import { tuningFor } from '../../protocols/index.ts'
import { DiscoveryGrid } from '../grids/discovery-grid.ts'
import type { Reuse, ScenarioContext } from '../scenario.ts'
import { decodeGrid, encodeGrid, type GrowthParameters, sha256 } from './grid-file.ts'
import { captureTables, type GridTables } from './tables.ts'

const DIGEST_CHARS = 12
/** The size and length of the run that fingerprints the protocols. It takes a few milliseconds. */
const PROBE_NODES_COUNT = 8
const PROBE_MS = 20_000

/**
 * Parses `--reuse`. `obstacle` names a flag with which a grid cannot be saved. That is an error for a file, but not for a
 * directory, which a sweep passes to all of its runs.
 */
export function readReuse(path: string, network: Reuse['network'], obstacle: string | undefined): Reuse {
  if (path === '') throw new RoostError('USAGE', '--reuse: the path is empty', { hint: 'name a file or a directory' })
  const isDirectory = path.endsWith('/') || (existsSync(path) && statSync(path).isDirectory())
  if (obstacle !== undefined && !isDirectory)
    throw new RoostError('USAGE', `--reuse cannot be combined with ${obstacle}`, {
      hint: "only a grid that grows with roost's protocol and without attackers can be saved",
    })
  return { path, isDirectory, network, obstacle }
}

/**
 * Returns the saved tables of a grid. If there are none, `grow` runs in a simulation of its own and its tables are saved,
 * so that the first run starts from the same state as later ones. Throws `USAGE` if the file cannot be used.
 */
export async function savedTables(
  context: ScenarioContext,
  reuse: Reuse,
  grow: (context: ScenarioContext) => Promise<DiscoveryGrid>,
): Promise<GridTables> {
  const { simulation, nodesCount, network, progress } = context
  const parameters = await parametersOf(context, reuse)
  const name = `${nodesCount}-nodes-seed-${simulation.seed}-${digestOf(parameters)}.grid`
  const file = reuse.isDirectory ? join(reuse.path, name) : reuse.path
  const isSaved = existsSync(file)
  if (!isSaved) {
    withFile('write', file, () => {
      mkdirSync(dirname(file), { recursive: true })
      accessSync(dirname(file), constants.W_OK)
    })
    const apart = new Simulation({ seed: simulation.seed, ...network })
    const grid = await grow({ ...context, simulation: apart })
    const bytes = encodeGrid({ parameters, tables: captureTables(grid, apart.network) })
    withFile('write', file, () => writeAtomically(file, bytes))
  }
  const saved = decodeGrid(
    withFile('read', file, () => readFileSync(file)),
    file,
    parameters,
  )
  progress(`${isSaved ? 'reusing' : 'saved'} the grid in ${file}`)
  if (saved.parameters['protocols'] !== parameters['protocols'])
    progress(
      `warning: another version of roost's protocols grew ${file}; delete it to measure a grid that this one grows`,
    )
  return saved.tables
}

async function parametersOf(
  { simulation, nodesCount, settings }: ScenarioContext,
  { network }: Reuse,
): Promise<GrowthParameters> {
  const tuning = digestOf(settings.tuning ?? tuningFor())
  const machines = Array.from({ length: nodesCount }, (_, index) => digestOf(settings.population!.machine(index)))
  return {
    nodes: `${nodesCount} nodes`,
    seed: `--seed ${simulation.seed}`,
    latency: `--latency ${network.latency}`,
    loss: `--loss ${network.lossShare}`,
    connections: `--connections ${simulation.network.connections ? 'tcp' : 'instant'}`,
    population: `a --population with checksum ${digestOf(machines)}`,
    protocols: `revision ${await protocolRevision()} of roost's protocols${tuning === digestOf(tuningFor()) ? '' : ` with parameters of checksum ${tuning}`}`,
  }
}

/** Fingerprints the protocols by their settings and a short trace, which are the same in a checkout and in a package. */
async function protocolRevision(): Promise<string> {
  const simulation = new Simulation({ seed: 1 })
  const grid = new DiscoveryGrid(simulation, { population: uniformPopulation(1, 1) })
  while (grid.nodesCount < PROBE_NODES_COUNT) grid.add()
  await simulation.run(PROBE_MS)
  return digestOf([SELECTION_DEFAULTS, simulation.traceHash])
}

function digestOf(value: unknown): string {
  return sha256(JSON.stringify(value)).slice(0, DIGEST_CHARS)
}

/** Replaces a file in one step, so that parallel runs never see part of it. */
function writeAtomically(file: string, bytes: Buffer): void {
  const temporary = `${file}.${randomUUID()}.tmp`
  try {
    writeFileSync(temporary, bytes, { flush: true })
    renameSync(temporary, file)
  } finally {
    rmSync(temporary, { force: true })
  }
}

function withFile<Result>(verb: 'read' | 'write', file: string, action: () => Result): Result {
  try {
    return action()
  } catch (cause) {
    throw new RoostError('USAGE', `--reuse: cannot ${verb} ${file} (${(cause as NodeJS.ErrnoException).code})`, {
      cause,
      file,
      hint: 'check its permissions and the free space, or choose another path',
    })
  }
}
