import { expect, test } from 'vitest'
import { readMultiProg } from '../../../../aem/execution/tasks/srun/step.ts'
import { nodeNamesOf } from '../../../../aem/execution/tasks/supervisor.ts'
import { expandHostList } from '../../../../aem/protocol/base/host-list.ts'
import { layOut, readStep, type Share, type Step } from '../../../../aem/execution/tasks/srun/index.ts'
import { gpusOfTask, stepRendezvous } from '../../../../aem/execution/tasks/srun/task-environment.ts'

const nodeNames = ['a', 'b', 'c']
const nodes = nodeNames.map(() => ({ cores: 4, gpus: 2 }))

function stepOf(options: string, found = ''): Step {
  const words = [found, '0', ...options.split(' '), 'true']
  const env = new Map([['SLURM_NTASKS', '6']])
  return readStep({ tool: 'srun', words, cwd: '/', umask: '0022', hasInput: false, env }, nodeNames) as Step
}

const place = (options: string, busy: Share[] = []): Share[] | undefined => layOut(stepOf(options).demand, nodes, busy)

test.each([
  ['-lu --cpu_bind=cores', 'a:0,1 b:2,3 c:4,5'],
  ['-ln 4', 'a:0,1 b:2 c:3'],
  ['--tasks-per-node 1', 'a:0 b:1 c:2'],
  ['-N2 --dist=plane=2', 'a:0,1,4 b:2,3,5'],
  ['-n2 -x a', 'b:0 c:1'],
  ['-N2 -n2 -w c', 'a:0 c:1'],
  ['-N1 -n1 -r2', 'c:0'],
])('srun %s places %s', (options, expected) => {
  expect(
    place(options)!
      .map(({ node, ranks }) => `${nodeNames[node]}:${ranks}`)
      .join(' '),
  ).toBe(expected)
})

test.each([
  ['--ntaks=2', 'did you mean --ntasks?'],
  ['-n 0', 'at least 1'],
  ['-c3', 'more cores requested'],
  ['-N4', 'only 3'],
  ['--gres=gpu:3', 'more GPUs requested'],
  ['-w d', 'not one of this job'],
  ['--jobid=5', 'only on its own nodes'],
  ['--container-image=x', 'not supported'],
])('srun %s fails', (options, message) => {
  expect(() => place(options)).toThrow(message)
})

test('steps get separate GPUs, and wait for them unless they overlap', () => {
  const options = '-n1 -w a --gres=gpu:a100:1'
  const busy = place(options)!
  busy.push(...place(options, busy)!)
  expect(busy.map(({ gpus }) => gpus)).toEqual([[0], [1]])
  expect(place(options, busy)).toBeUndefined()
  expect(place(`${options} --overlap`, busy)).toHaveLength(1)
})

test.each([
  ['--gpus-per-task=1', [[0], [1]]],
  ['--gpu-bind=single:2', [[0], [0]]],
  ['--gpu-bind=verbose,map_gpu:1,0', [[1], [0]]],
  ['--gpu-bind=mask_gpu:0x3,2', [[0, 1], [1]]],
])('srun %s binds tasks to %j', (options, expected) => {
  const step = { ...stepOf(options), number: 0, shares: place(options)!, nodeNames, nodes }
  expect([0, 1].map((localId) => gpusOfTask(step, step.shares[0]!, localId))).toEqual(expected)
})

test('an MPI program is refused without mpirun, unless separate copies are wanted', () => {
  expect(() => stepOf('-l', 'program')).toThrow('needs mpirun')
  expect(stepOf('--mpi=none', 'program launcher').kind).toBe('tasks')
})

test('reads a --multi-prog file with a byte order mark and CRLF', () => {
  expect(readMultiProg("\xEF\xBB\xBF1 a 'b %t'\r\n* c %t.%o\r\n", 3)).toEqual([
    ['c', '0.0'],
    ['a', 'b %t'],
    ['c', '2.1'],
  ])
  expect(() => readMultiProg('0 a', 2)).toThrow('no program for task 1')
})

test('node names are distinct, and host lists are bounded', () => {
  expect(nodeNamesOf(['10.0.0.1', '10.0.0.1', undefined, '$(x)'])).toEqual(['10.0.0.1', 'node-1', 'node-2', 'node-3'])
  for (const list of ['a[1-999999999]', 'a[2-1]', 'a[1'])
    expect(() => expandHostList(list)).toThrow('invalid host list')
})

test("a step's rendezvous has only its own nodes", () => {
  const lastOf = (options: string, number = 0) => {
    const shares = place(options)!
    return stepRendezvous({ ...stepOf(options), number, shares, nodeNames, nodes }, shares.at(-1)!)
  }
  expect(lastOf('-n2 -x a')).toMatchObject({ MASTER_ADDR: 'b', PET_NNODES: '2', PET_NODE_RANK: '1' })
  expect(lastOf('-n3 --export=ALL,MASTER_PORT=7')).toMatchObject({ PET_MASTER_PORT: '7' })
  expect(lastOf('-n3', 1)['MASTER_PORT']).not.toBe(lastOf('-n3')['MASTER_PORT'])
  expect(Object.keys(lastOf('-n6'))).toEqual(['MASTER_ADDR', 'MASTER_PORT'])
  expect(lastOf('-N1 -n1')).toEqual({})
})
