import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Log, PluginCheck } from '../../../../overlay/contract/index.ts'
import { ArchiveSite } from '../../../../xfs/service/archives/archive-site.ts'
import { readArchives } from '../../../../xfs/service/archives/index.ts'
import type { Archive } from '../../../../xfs/service/archives/settings.ts'
import { ArchiveState } from '../../../../xfs/service/archives/state.ts'
import { tryArchive } from '../../../../xfs/service/archives/trial.ts'
import { until } from '../../../support/machine.ts'
import { findFreePort } from '../../../support/ports.ts'
import { CONDA_BIN, hasCondaPackages } from '../../../support/python.ts'
import { stopServer } from '../../../support/slapd.ts'

/** An archive's commands, without a daemon. */

const log = { warn() {} } as unknown as Log
const BUNDLES = [1, 2, 3, 4, 5, 6].map((number) => `lab-20270101T000000000Z-0000000${number}.tar`)
let top: string

beforeEach(() => void (top = mkdtempSync(join(tmpdir(), 'roost-archive-'))))
afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(top, { recursive: true })
})

/** Returns a command whose script has the name in $1 and the file in $2. */
const sh = (script: string): string[] => ['sh', '-c', script, 'sh', '{name}', '{file}']
const linesOf = (name: string): string[] =>
  existsSync(join(top, name)) ? readFileSync(join(top, name), 'utf8').trim().split('\n') : []
const archiveOf = (cold: object): Archive =>
  readArchives({ config: { archives: { cold: { bundle: '1KiB', ...cold } } }, dataDir: top }).get('cold')!
const doctor = (settings: object, state = new ArchiveState()): Promise<PluginCheck> =>
  tryArchive({ archive: archiveOf(settings), state, log })

function open(settings: object, { isVerifying = false, state = new ArchiveState() } = {}): Promise<ArchiveSite> {
  const ending = new AbortController()
  onTestFinished(() => ending.abort())
  const archive = archiveOf(settings)
  return ArchiveSite.open({ archive, state, isVerifying, transfer: '1', volumeId: 'lab', log, signal: ending.signal })
}
const fetchAll = (site: ArchiveSite): Promise<string>[] =>
  BUNDLES.map((bundle) => site.fetch(bundle, 1, (path) => readFile(path, 'utf8')))

describe('slow storage', () => {
  /** Only the first `get` ends by itself. */
  const cold = () => ({
    put: sh('false'),
    get: sh(`echo $1 >>${top}/gets; mkdir ${top}/first || until [ -e ${top}/thawed ]; do sleep 0.05; done
      printf %s $1 >$2`),
  })

  test('waits for several bundles at once', async () => {
    const fetched = fetchAll(await open(cold()))
    await until('all are asked for', () => linesOf('gets').length === BUNDLES.length)
    writeFileSync(join(top, 'thawed'), '')
    expect(await Promise.all(fetched)).toEqual(BUNDLES)
  })

  test.each([
    ['`parallel` is 1', { parallel: 1 }],
    ['the spool has no room for two', { bundle: '1000TiB' }],
  ])('starts all restores, but one get at a time, if %s', async (_, limit) => {
    const get = sh(`mkdir ${top}/busy || exit; until [ -e ${top}/thawed ]; do sleep 0.05; done
      printf %s $1 >$2; rmdir ${top}/busy`)
    const restore = ['sh', '-c', `echo $0 >>${top}/restores`, '{name}']
    const fetched = fetchAll(await open({ ...cold(), get, restore, ...limit }))
    await until('all restores have started', () => linesOf('restores').length === BUNDLES.length)
    writeFileSync(join(top, 'thawed'), '')
    expect(await Promise.all(fetched)).toEqual(BUNDLES)
  })

  test('fetches the other bundles if some are unreadable', async () => {
    const get = sh('case $1 in *[123].tar) echo "Permission denied (13)" >&2; exit 1; esac; printf %s $1 >$2')
    const outcomes = await Promise.all(fetchAll(await open({ ...cold(), get })).map((one) => one.catch(() => 'lost')))
    expect(outcomes).toEqual(['lost', 'lost', 'lost', ...BUNDLES.slice(3)])
  })
})

test.each(['exit 77', 'printf "ann@tape: Permission denied (publickey,password).\\nlost connection" >&2; exit 1'])(
  'tries credentials only once, in all transfers, after `%s`',
  async (refusal) => {
    const command = sh(`echo $1 >>${top}/logins; ${refusal}`)
    const state = new ArchiveState()
    for (const _transfer of [1, 2]) {
      const site = await open({ put: command, get: command }, { state })
      await Promise.all(fetchAll(site).map((one) => expect(one).rejects.toMatchObject({ code: 'DENIED' })))
    }
    expect(linesOf('logins')).toHaveLength(1)
  },
)

test.each(['cold', '.', '../cold', '../../cold'])('does not verify a copy in the relative path %s', async (path) => {
  const settings = { put: sh(`mkdir -p ${path}; cp $2 ${path}/$1`), get: sh(`cp ${path}/$1 $2`) }
  const site = await open(settings, { isVerifying: true })
  writeFileSync(site.outgoing, 'precious')
  await site.put(BUNDLES[0]!)
  const hint = expect.stringContaining('absolute path in plugins.xfs.archives.cold')
  await expect(site.fetch(BUNDLES[0]!, 1, readFile)).rejects.toMatchObject({ hint })
})

test.each([
  ['moves a file out', 'cp $2 TOP/$1', 'mv TOP/$1 $2'],
  ['ignores the name', 'cp $2 TOP/one', 'cp TOP/one $2'],
  ['stores in the spool', 'cp $2 $(dirname $2)/$1', 'cp $(dirname $2)/$1 $2'],
])('does not trust an archive that %s with an only copy', async (_, ...scripts) => {
  const [put, get] = scripts.map((script) => sh(script.replace('TOP', top)))
  const site = await open({ put, get }, { isVerifying: true })
  await expect(site.requireKeeping()).rejects.toThrow('a test file was not kept')
  expect(await doctor({ put, get })).toMatchObject({ state: 'failed', detail: expect.stringContaining('not kept') })
})

test('the doctor stores its files once however often it runs, and names a missing program', async () => {
  const settings = { put: sh(`echo $1 >>${top}/puts; cp $2 ${top}/$1`), get: sh(`cp ${top}/$1 $2`) }
  const state = new ArchiveState()
  for (const _run of [1, 2]) expect(await doctor(settings, state)).toMatchObject({ name: 'archive cold', state: 'ok' })
  const trial = expect.stringMatching(/^\.roost-trial-/)
  expect([linesOf('puts'), readdirSync(join(top, 'transfers'))]).toEqual([['roost-doctor.txt', trial, trial], []])
  expect(await doctor({ ...settings, get: ['tape-get', '{name}', '{file}'] })).toMatchObject({
    state: 'failed',
    detail: 'archive cold: the program tape-get is not installed',
  })
})

describe.skipIf(!hasCondaPackages('rclone'))('rclone', () => {
  beforeEach(() => {
    writeFileSync(join(top, 'rclone.conf'), '[disk]\ntype = local\n')
    vi.stubEnv('RCLONE_CONFIG', join(top, 'rclone.conf'))
    vi.stubEnv('XDG_CACHE_HOME', top)
    vi.stubEnv('PATH', `${process.env['PATH']}:${CONDA_BIN}`)
  })

  test('refuses a remote that leads into the working directory', async () => {
    expect(await doctor({ rclone: 'disk:lab' })).toMatchObject({
      state: 'failed',
      detail: expect.stringContaining('writes to lab/ in the working directory'),
    })
  })

  test('still recalls what was stored through a relative path', async () => {
    mkdirSync(join(top, 'old'))
    writeFileSync(join(top, 'old', BUNDLES[0]!), 'precious')
    const site = await open({ rclone: relative('.', join(top, 'old')) })
    expect(await site.fetch(BUNDLES[0]!, 1, (path) => readFile(path, 'utf8'))).toBe('precious')
  })

  test('offers a wrong password to an SFTP server once', async () => {
    const port = await findFreePort()
    const serve = `serve sftp ${top} --addr 127.0.0.1:${port} --user ann --pass right -vv --log-file ${top}/log`
    const server = spawn('rclone', serve.split(' '), { stdio: 'ignore' })
    onTestFinished(() => stopServer(server))
    await until('it listens', () => linesOf('log').some((line) => line.includes('listening on')))
    // As `rclone obscure wrong` prints it.
    const rclone = `:sftp,host=127.0.0.1,port=${port},user=ann,pass=gYo6E4ys4y5P_iaRnloLPEYB9_TY:`
    const fetched = fetchAll(await open({ rclone }))
    await Promise.all(fetched.map((one) => expect(one).rejects.toThrow('rejected the credentials')))
    expect(linesOf('log').filter((line) => /password login attempt/i.test(line))).toHaveLength(1)
  })
})
