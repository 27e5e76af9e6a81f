import type { ChildProcess } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { CHROMIUM_ARGS, executablePath, hasChromium } from '../../clients/web/browser.ts'
import { Machine, until, type Outcome } from '../../support/machine.ts'
import { addressOf, TestInternet, whyNoNamespaces, type TestHost } from '../../support/namespaces.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { PROGRAMS_BIN } from '../../support/python.ts'
import { bash, slurmShell } from '../slurm/shell.ts'

// Alice sends jobs to two other members: Bob, whose daemon runs as an ordinary user, and Carol, whose daemon runs as root.
// Each host has its own network namespace, and a name that only it resolves, to 127.0.1.1.

const EXAMPLE = join(import.meta.dirname, '../../../examples/training')
const PATH = `${PROGRAMS_BIN}:${process.env['PATH']}`
const HANG_MS = 90_000

describe.skipIf(NO_OWNERS || whyNoNamespaces() || !existsSync(PROGRAMS_BIN))("on other members' machines", () => {
  let internet: TestInternet
  let grid: OwnersGrid
  let hosts: Record<'alice' | 'bob' | 'carol', TestHost>
  let alice: Machine, bob: Owner, carol: Machine

  const enter = ({ through }: TestHost): string[] => ['nsenter', `--net=/run/netns/${through.at(-1)}`]
  const shell = (script: string, cwd = alice.home, onSpawn?: (child: ChildProcess) => void): Promise<Outcome> =>
    slurmShell(alice, script, { cwd, through: enter(hosts.alice), onSpawn })

  function asDebianHost(name: 'bob' | 'carol'): string[] {
    const file = join(grid.installed, `${name}.hosts`)
    writeFileSync(file, `127.0.0.1 localhost\n127.0.1.1 ${name}-pc\n`)
    const script = `hostname ${name}-pc && mount --bind ${file} /etc/hosts && exec "$@"`
    return [...enter(hosts[name]), 'unshare', '-mu', 'sh', '-c', script, 'sh']
  }

  function copyExample(): string {
    const folder = mkdtempSync(join(alice.home, 'training-'))
    cpSync(EXAMPLE, folder, { recursive: true })
    return folder
  }

  async function outputOf(running: Promise<Outcome>): Promise<string> {
    const { status, stdout, stderr } = await running
    expect(status, stdout + stderr).toBe(0)
    return stdout
  }

  /** Starts a command, and returns once it has printed a text. */
  async function startUntil(text: string, command: string, cwd: string) {
    const printed = Promise.withResolvers<ChildProcess>()
    let output = ''
    const ended = shell(`exec ${command}`, cwd, (child) => {
      for (const stream of [child.stdout!, child.stderr!])
        stream.on('data', (chunk) => {
          output += chunk
          if (output.includes(text)) printed.resolve(child)
        })
    })
    void ended.then(() => printed.reject(new Error(`${command} has ended:\n${output}`)))
    return { child: await printed.promise, output, ended }
  }

  beforeAll(async () => {
    internet = new TestInternet()
    grid = new OwnersGrid()
    hosts = { alice: internet.publicHost(), bob: internet.publicHost(), carol: internet.publicHost() }
    const settingsOf = (name: keyof typeof hosts) => ({ PATH, ROOST_NAME: name, ROOST_LISTEN: addressOf(hosts[name]) })
    const config = 'plugins: { aem: { cores: 2, lease: 5m } }'
    alice = new Machine(settingsOf('alice'), enter(hosts.alice))
    alice.configure('plugins: { aem: { cores: 0, lease: 5m } }')
    bob = await grid.user('bob', { settings: settingsOf('bob'), config, through: asDebianHost('bob') })
    carol = new Machine(settingsOf('carol'), asDebianHost('carol'))
    carol.configure(config)
    await alice.up()
    await Promise.all([bob, carol].map(async (machine) => machine.up('--join', (await alice.json('invite')).ticket)))
    for (const machine of [alice, bob, carol]) await machine.untilAlive(3)
  })

  afterEach(async () => {
    const isIdle = async (): Promise<boolean> => (await alice.ask('/aem/jobs')).jobs.length === 0
    if (!(await isIdle())) await shell('scancel --me')
    await until('no job is left', isIdle)
  })

  afterAll(async () => {
    await Promise.all([alice.end(), carol.end(), grid.end()])
    internet.end()
  })

  test('the training example ends with the same weights after its machine is taken back', async () => {
    const [moved, whole] = [copyExample(), copyExample()]
    const train = 'python3 train.py --epochs 40'
    const uninterrupted = shell(train, whole)
    const { ended } = await startUntil(
      'epoch 1:',
      `roost run --here --resume --rank 'Name == "bob"' -- ${train}`,
      moved,
    )
    await bob.json('node', 'pause', '--move-after', '0')
    const output = await outputOf(ended).finally(() => bob.json('node', 'resume'))
    expect(output).toMatch(/resuming after epoch \d+\nepoch /)
    expect(output).toContain(/weights \w+/.exec(await outputOf(uninterrupted))![0])
    expect(readFileSync(join(moved, 'model.pt')).equals(readFileSync(join(whole, 'model.pt')))).toBe(true)
  })

  test.each([
    ['without options', `roost run --here -n 2 --rank 'Name == "bob"' -- torchrun train.py --epochs 2 --workers 0`],
    [
      'under srun, with the c10d backend',
      `roost run --here -n 2 --tasks 2 --rank 'Name == "carol"' 'head=$(scontrol show hostnames | head -1)
        srun torchrun --rdzv-backend c10d --rdzv-endpoint $head:29400 train.py --epochs 2 --workers 0'`,
    ],
  ])('torchrun trains one model on two hosts %s', async (_, command) => {
    const folder = copyExample()
    expect(await outputOf(shell(command, folder))).toMatch(/ of 2: weights (\w{16})[^]* of 2: weights \1/)
    expect(existsSync(join(folder, 'model.pt'))).toBe(true)
  })

  test.skipIf(!hasChromium).each([
    ['bob', 'private', '000'],
    ['carol', 'host', '403'],
  ] as const)('JupyterLab at %s, on a %s network, opens for Alice alone', async (name, network, refusal) => {
    const worker = { bob, carol }[name]
    await worker.json('node', 'isolation', '--network', network)
    onTestFinished(() => worker.json('node', 'isolation', '--reset'))
    const folder = copyExample()
    const [opener, opened, launcher] = [`${folder}.open`, `${folder}.url`, `${folder}.chromium`]
    writeFileSync(opener, `#!/bin/sh\nprintf %s "$1" >"$0.new" && mv "$0.new" ${opened}`, { mode: 0o755 })
    writeFileSync(launcher, `#!/bin/sh\nexec ${enter(hosts.alice).join(' ')} ${executablePath} "$@"`, { mode: 0o755 })
    const command = `env BROWSER=${opener} roost run --here --open --where 'Name == "${name}"' -- jupyter lab`
    const { child, output, ended } = await startUntil('is ready at', command, folder)
    const [, port, token] = /is ready at \S+:(\d+)\/\?token=(\w+)/.exec(output)!
    await until('a browser is started', () => existsSync(opened))
    const url = readFileSync(opened, 'utf8')

    const statusFor = async (host: TestHost, address: string): Promise<string> => {
      const through = [...enter(host), 'setpriv', '--reuid=65534', '--regid=65534', '--clear-groups']
      return (await bash(`curl --noproxy '*' -so /dev/null -w '%{http_code}' ${address}`, { cwd: '/', through })).stdout
    }
    expect(await statusFor(hosts[name], `127.0.0.1:${port}/api/contents`)).toBe(refusal)
    expect(await statusFor(hosts[name], `${addressOf(hosts[name])}:${port}`)).toBe('000')
    expect(await statusFor(hosts.alice, url)).toBe('403')
    expect(await statusFor(hosts.alice, `127.0.0.1:${port}/api/contents`)).toBe('000')
    const visible = await outputOf(shell('ps -eww -o args; roost show @last --json; roost logs @last 2>&1'))
    expect((url + visible).includes(token!)).toBe(false)

    await using browser = await chromium.launch({ executablePath: launcher, args: CHROMIUM_ARGS })
    const page = await browser.newPage()
    page.setDefaultTimeout(HANG_MS)
    await page.goto(url)
    await page.locator('.jp-LauncherCard[data-category=Notebook]').click()
    await page.getByText('| Idle').waitFor()
    const cell = page.locator('.jp-Notebook .cm-content')
    await cell.fill('!hostname | tee host.txt')
    await cell.press('Shift+Enter')
    await page.locator('.jp-OutputArea-output', { hasText: `${name}-pc` }).waitFor()
    child.kill('SIGINT')
    const { stderr } = await ended
    for (const file of ['Untitled.ipynb', 'host.txt']) expect(existsSync(join(folder, file)), stderr).toBe(true)
  })

  test("R's batchtools submits, tracks and kills jobs", async () => {
    mkdirSync(join(alice.home, 'mounted'))
    await alice.json('fs', 'mk', 'work')
    await alice.json('fs', 'mount', 'work', 'mounted')
    try {
      const script = `cd mounted && setsid -w Rscript ${import.meta.dirname}/with_batchtools.R`
      expect(await outputOf(shell(script))).toBe('1 4 0 TRUE\n')
      expect(await outputOf(shell('find .local -name slurm-notes.log -exec cat {} +'))).toMatch(/sbatch: .*partition/)
    } finally {
      await alice.run('fs', 'unmount', 'mounted')
    }
  })
})
