import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { JSDL, SPMD } from '../../../aem/description/jsdl/names.ts'
import { hasSshd, startSshd, type SshHost } from '../../support/sshd.ts'
import { writeTree } from '../execution/layout.ts'
import { TwoNodes } from './two-nodes.ts'

const grid = new TwoNodes()
beforeAll(() => grid.start())
afterAll(() => grid.end())

describe.skipIf(!hasSshd)('staging over SFTP', () => {
  let sshd: SshHost
  const keyFile = (name: string): string => readFileSync(join(sshd.path, '..', name), 'utf8')
  const login = (variable: string): string[] => ['--login', `${new URL(sshd.url).host}=${variable}`]
  const job = (stage: object): string =>
    JSON.stringify({
      run: 'cat in/deep/* >out',
      where: 'Name == "there"',
      stage: { from: { in: `${sshd.url}${grid.folder}/remote` }, ...stage },
    })
  beforeAll(async () => {
    sshd = await startSshd()
    Object.assign(grid.here.env, { KEY: keyFile('user').trim(), WRONG_KEY: keyFile('host') })
    writeTree(grid.here.home, { '.ssh/known_hosts': keyFile('known_hosts') })
    writeTree(grid.folder, { 'remote/deep/a b': 'over sftp' })
  })
  afterAll(() => sshd.end())

  test("fetches a directory and uploads a file with the job's own key", async () => {
    const { id } = await grid.run(job({ upload: { out: `${sshd.url}${grid.folder}/new/{job}/copy` } }), login('KEY'))
    expect(grid.read(`new/${id}/copy`)).toBe('over sftp')
  })

  test('needs a login that the server accepts, and the right host key', async () => {
    await expect(grid.run(job({}))).rejects.toThrow('exited with status 2')
    expect((await grid.run(job({}), login('WRONG_KEY'), 126)).reason).toContain('Permission denied')
    const logins = { [new URL(sshd.url).host]: { secret: 'KEY', 'host-keys': [keyFile('user.pub').trim()] } }
    expect((await grid.run(job({ logins }), [], 126)).reason).toContain('Host key verification failed')
  })
})

describe.skipIf(spawnSync('mpirun', ['--version']).status !== 0)('MPI on two nodes', () => {
  test.each([
    [
      'JSDL',
      `<JobDefinition xmlns="${JSDL}"><JobDescription><Application><SPMDApplication xmlns="${SPMD}">
      <Executable>rank</Executable><NumberOfProcesses>2</NumberOfProcesses><ProcessesPerHost>1</ProcessesPerHost>
      </SPMDApplication></Application>
      <DataStaging><FileName>rank</FileName><Source><URI>bin/rank</URI></Source></DataStaging></JobDescription></JobDefinition>`,
    ],
    ['JDL', 'JobType = "mpich"; CPUNumber = 2; HostNumber = 2; Executable = "rank"; InputSandbox = "bin/rank";'],
    ['PBS', '#PBS -l nodes=2:ppn=1\nmpirun -np $PBS_NP -machinefile $PBS_NODEFILE sh bin/rank'],
  ])('%s starts one world', async (_, text) => {
    writeTree(grid.folder, {
      'bin/rank': '#!/bin/sh\necho $OMPI_COMM_WORLD_RANK/$OMPI_COMM_WORLD_SIZE on $ROOST_INDEX',
    })
    const { id } = await grid.run(text)
    const { stdout } = await grid.here.run('logs', id)
    expect(stdout.match(/\d\/\d on \d/g)?.toSorted()).toEqual(['0/2 on 0', '1/2 on 1'])
  })
})
