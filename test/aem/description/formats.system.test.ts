import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { JSDL, POSIX, SPMD } from '../../../aem/description/jsdl/names.ts'
import { FTP_PASSWORD, hasFtpd, startFtpd, type FtpHost } from '../../support/ftpd.ts'
import { hasSshd, startSshd, type SshHost } from '../../support/sshd.ts'
import { writeTree } from '../execution/layout.ts'
import { TwoNodes } from './two-nodes.ts'

const grid = new TwoNodes()
beforeAll(() => grid.start({ uris: { gsiftp: 'ftp', rns: grid.folder }, applications: { Copy: 'cp -R' } }))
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

describe.skipIf(!hasFtpd)("staging over FTP, with the site's mappings", () => {
  let ftpd: FtpHost
  const where = 'Name == "there"'
  beforeAll(async () => {
    writeTree(grid.folder, { 'pub/deep/a b': 'over ftp' })
    ftpd = await startFtpd(grid.folder)
  })
  afterAll(() => ftpd.end())

  test('runs a JSDL application, and shows its password nowhere', async () => {
    const server = `ada:${FTP_PASSWORD}@${ftpd.host}`
    const { id } = await grid.run(
      `<JobDefinition xmlns="${JSDL}"><JobDescription><Application><ApplicationName>Copy</ApplicationName>
      <POSIXApplication xmlns="${POSIX}"><Argument>in/deep/a b</Argument><Argument>out</Argument></POSIXApplication></Application>
      <DataStaging><FileName>in</FileName><Source><URI>gsiftp://${server}/pub/</URI></Source></DataStaging>
      <DataStaging><FileName>out</FileName><Target><URI>ftp://${server}/made/by/jsdl</URI></Target></DataStaging>
      </JobDescription></JobDefinition>`,
      ['--where', where],
    )
    expect(grid.read('made/by/jsdl')).toBe('over ftp')
    expect(JSON.stringify(await grid.here.json('show', id))).not.toContain(FTP_PASSWORD)
    const directories = [grid.here.dataDir, grid.there.dataDir]
    expect(spawnSync('grep', ['-rl', '--include=*.log', FTP_PASSWORD, ...directories]).status).toBe(1)
  })

  test('maps a job from Python, which uses the JSON API', () => {
    const stage = { from: { in: `gsiftp://${ftpd.host}/pub/deep/a%20b` }, upload: { out: 'rns:by-python' } }
    const code = `import roost; roost.connect().submit(${JSON.stringify({ run: 'app:Copy in out', where, stage })}).wait()`
    const env = { ...grid.here.env, PYTHONPATH: join(import.meta.dirname, '../../../clients/python/src') }
    const { status, stderr } = spawnSync('/usr/bin/python3', ['-Bc', code], { env, timeout: 60_000 })
    expect(status, String(stderr)).toBe(0)
    expect(grid.read('by-python')).toBe('over ftp')
  })

  test('fails a job that may not reach the server or write to it', async () => {
    const url = `ftp://${ftpd.host}/pub/a`
    const fetching = { run: 'true', where, isolate: { network: false }, stage: { from: { a: url } } }
    expect((await grid.run(JSON.stringify(fetching), [], 126)).reason).toContain('is this machine')
    const sending = { run: 'touch a', where, stage: { upload: { a: url } } }
    expect((await grid.run(JSON.stringify(sending), [], 73)).reason).toContain('the server answered 550')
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
