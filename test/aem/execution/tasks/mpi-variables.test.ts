import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { mpiNetwork, subnetsOf } from '../../../../aem/execution/tasks/mpi-variables.ts'
import { temporaryDirectory } from '../fixture.ts'

const FUNCTIONS = join(import.meta.dirname, '../../../../aem/execution/scripts/tasks/mpi.sh')
/** The first address stands for this machine's, because every machine has it. */
const NODES = ['127.0.0.1', '192.0.2.2']
const NETWORK = '127.0.0.1/31,192.0.2.2/31'
const [BTL, OOB] = ['OMPI_MCA_btl_tcp_if_include', 'OMPI_MCA_oob_tcp_if_include']

test.each([
  [['10.77.0.1', '10.77.0.2'], '10.77.0.1/30'],
  [['100.64.0.1', '100.99.3.2'], '100.64.0.1/10'],
  [['172.16.0.5', '172.20.0.5'], '172.16.0.5/31,172.20.0.5/31'],
  [['10.0.0.5', '192.168.0.5'], '10.0.0.5/31,192.168.0.5/31'],
])('Open MPI reaches %j without docker0', (addresses, subnets) => {
  expect(subnetsOf(addresses, ['172.17.0.1'])).toBe(subnets)
})

test.each([
  [{}, [BTL, OOB]],
  [{ run: 'mpirun --mca btl_tcp_if_exclude lo ./sum' }, [OOB]],
  [{ env: { OMPI_MCA_oob_tcp_if_exclude: 'lo' } }, [BTL]],
])("a job with %j gets its nodes' network in %j", (fields, names) => {
  expect(mpiNetwork(NODES, { index: 0, run: 'mpirun ./sum', env: {}, ...fields })).toEqual({
    ROOST_MPI_NETWORK: NETWORK,
    ...Object.fromEntries(names.map((name) => [name, NETWORK])),
  })
})

test.each([
  ['nowhere', {}, [BTL, OOB]],
  ['in an argument', { words: ['--mca', 'btl_tcp_if_include', 'ib0'] }, [OOB]],
  ['in a variable', { env: { OMPI_MCA_oob_tcp_if_exclude: 'lo' } }, [BTL]],
  ['in a file', { file: '# oob_tcp_if_include = ib0\nbtl_tcp_if_exclude = lo\n' }, [OOB]],
])(
  "mpirun drops roost's network where the user chooses: %s",
  (_, choice: { words?: string[]; env?: object; file?: string }, kept) => {
    const home = temporaryDirectory()
    mkdirSync(join(home, '.openmpi'))
    writeFileSync(join(home, '.openmpi/mca-params.conf'), choice.file ?? '')
    const variables = mpiNetwork(NODES, { index: 0, run: './script', env: {} })
    const env = {
      PATH: process.env['PATH'],
      HOME: home,
      _launcher: join(home, 'bin/mpirun'),
      ...variables,
      ...choice.env,
    }
    const script = '. "$0"; yield_network "$@"; env'
    const lines = execFileSync('sh', ['-c', script, FUNCTIONS, ...(choice.words ?? [])], { env, encoding: 'utf8' })
    expect([BTL, OOB].filter((name) => lines.includes(`${name}=${NETWORK}`))).toEqual(kept)
  },
)
