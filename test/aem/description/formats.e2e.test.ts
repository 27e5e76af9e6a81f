import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { writeTree } from '../execution/layout.ts'
import { TwoNodes } from './two-nodes.ts'

const grid = new TwoNodes()
const THERE = ['--where', 'Name == "there"']
const stored = new Map([['/in', 'from the web']])
const server = createServer(async (request, response) => {
  const body = await text(request)
  if (request.headers.authorization !== `Basic ${btoa('ada:p@ss')}`) response.statusCode = 401
  else if (request.method === 'PUT') stored.set(request.url!, body)
  response.end(response.statusCode === 200 ? stored.get(request.url!) : '')
})
const host = (): string => `127.0.0.1:${(server.address() as AddressInfo).port}`

beforeAll(() => Promise.all([grid.start(), once(server.listen(0, '127.0.0.1'), 'listening')]))
afterAll(async () => {
  await grid.end()
  server.close()
})

test.each([
  ['PBS', '#PBS -J 4-4 -o pbs.^array_index^\ncd $PBS_O_WORKDIR; echo $(cat data) $(wc -l <$PBS_NODEFILE)', 'pbs.4'],
  ['Grid Engine', '#$ -cwd -N sge -t 4 -o $JOB_NAME.$TASK_ID\necho $(cat data) $NSLOTS', 'sge.4'],
  ['LSF', '#BSUB -J lsf[4] -o lsf.%I\necho $(cat $LS_SUBCWD/data) $LSB_DJOB_NUMPROC', 'lsf.4'],
  ['LoadLeveler', '# @ output = ll.$(stepid)\n# @ queue\necho $(cat data) $LOADL_TOTAL_TASKS', 'll.0'],
  [
    'HTCondor',
    'shell = echo `cat data` $(Process) >condor.$(x)\ntransfer_input_files = data\nqueue x in a b',
    'condor.b',
  ],
])('a job for %s reads the submit directory, and its output comes back', async (_, file, output) => {
  writeTree(grid.folder, { data: 'input' })
  await grid.here.json('get', (await grid.run(file, THERE)).id)
  expect(grid.read(output)).toBe('input 1\n')
})

test('files come from and go to a web server, a volume and the submit node', async () => {
  await grid.here.json('fs', 'mk', 'home')
  grid.here.env['WEB_PASSWORD'] = 'p@ss'
  writeTree(grid.folder, { 'old/a b': ' and the disk' })
  const stage = {
    from: { web: `http://${host()}/in`, disk: 'gsiftp://old.invalid/a%20b' },
    upload: { both: [`http://${host()}/out`, 'home:/new/'] },
    out: ['deep/*'],
    to: 'gsiftp://old.invalid/results',
  }
  const run = 'cat web disk >both; mkdir deep; head -c 10000000 /dev/zero >"deep/100% #1"'
  await grid.run(JSON.stringify({ run, stage }), [
    ...THERE,
    '--login',
    `ada@${host()}=WEB_PASSWORD`,
    '--map-uri',
    'gsiftp://old.invalid=old',
  ])
  expect(stored.get('/out')).toBe('from the web and the disk')
  expect((await grid.here.run('fs', 'cat', 'home:/new/both')).stdout).toBe('from the web and the disk')
  expect(grid.read('old/results/deep/100% #1').length).toBe(10_000_000)
})

test('a failed upload fails the job and keeps the file', async () => {
  const stage = { upload: { kept: `http://${host()}/out?token=hidden` } }
  const { id, reason } = await grid.run(JSON.stringify({ run: 'echo result >kept', stage }), THERE, 73)
  expect(reason).toContain('/out: the server answered 401')
  await grid.here.json('get', id, 'kept')
  expect(grid.read('kept')).toBe('result\n')
})
