import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readPage } from '../../scripts/docs/pages.ts'
import { ENTRY } from '../support/entry.ts'
import { MachineView } from '../support/machine-view.ts'
import { whyUnavailable } from '../support/test-cluster.ts'

// Builds the packages, and runs the manual's commands in order on a copy-on-write view of this machine. That view has
// its own network and processes, and no Node.js. scripts/systemd-vm/ covers the commands that need a running systemd.

let view: MachineView
const shell: MachineView['shell'] = (user, script) => view.shell(user, script)

/** Returns the first block of commands under a heading. */
function documented(page: string, heading: string): string {
  return /```sh\n([^]*?)```/.exec(readPage(`${page}.md`).split(`# ${heading}\n`)[1]!)![1]!
}

describe.skipIf(whyUnavailable(['apt', 'man', 'nsenter', 'ip', 'fusermount3']))('the packages', () => {
  beforeAll(() => {
    view = new MachineView()
    return view.start()
  })
  afterAll(() => view.end())

  test('an ordinary user unpacks the tarball and runs a job', async () => {
    expect(await shell('roost-user', documented('install', 'Tarball') + documented('install', 'Start'))).toMatch(
      /^hello$/m,
    )
  })

  test('the daemon reloads its configuration, and notices an upgrade', async () => {
    await shell('roost-user', documented('reference/configuration', 'Reload the configuration'))
    await expect.poll(() => shell('roost-user', '~/.local/bin/roost node show $HOSTNAME')).toContain('lyon')
    const script = 'echo >>~/.local/lib/roost/dist/roost.js; ~/.local/bin/roost doctor || true; ~/.local/bin/roost down'
    expect(await shell('roost-user', script)).toContain('roost was upgraded')
  })

  test('the Debian package takes over from a daemon installed elsewhere, with its files and its running job', async () => {
    await shell(
      'root',
      `roost() { '${process.execPath}' '${ENTRY}' "$@"; }
      mkdir -p ~/.config/roost
      echo '{port: 0, plugins: {aem: {lease: 10m}}}' >~/.config/roost/config.yaml
      roost up --detach
      echo precious >file; roost fs mk home; roost fs put file home:/
      echo "run: echo once >>$PWD/starts; until [ -e $PWD/gate ]; do sleep 0.2; done" >job.yaml
      roost submit job.yaml
      until [ -e starts ]; do sleep 0.1; done`,
    )
    for (const step of ['1. Install the new version', '2. Restart the daemon'])
      await shell('root', documented('operations/upgrade', step))
    await expect.poll(() => shell('root', documented('operations/upgrade', '3. Check the node'))).toContain('alive')
    expect(await shell('root', 'touch gate; roost wait @last >&2; cat starts')).toBe('once\n')
  })

  test('the Debian package and the tarball mount a volume', async () => {
    const script = `for roost in roost roost-user/.local/bin/roost; do
      $roost fs mount home mnt >&2; cat mnt/file; $roost fs unmount mnt >&2
    done`
    expect(await shell('root', script)).toBe('precious\nprecious\n')
  })

  test('an ordinary user runs a job, a policy, SQL and the console from the Debian package', async () => {
    expect(await shell('roost-user', documented('install', 'Start'))).toMatch(/^hello$/m)
    const script = `roost vo policy set /usr/share/doc/roost/examples/policy.cedar; roost sql 'SELECT 6 * 7007'
      roost dev example ~/example; curl --fail --silent "$(roost ui --print)"; roost down`
    expect(await shell('roost-user', script)).toMatch(/42,?042[^]*\/assets\//)
  })

  test('the C++ and Java libraries are at their released paths', async () => {
    expect(await shell('roost-user', 'roost sdk cpp; roost sdk java')).toMatch(
      /\/lib\/roost\/sdk\/cpp\n.*\/lib\/roost\/sdk\/java$/m,
    )
  })

  test("NetworkManager's hook is installed as NetworkManager requires, and the tarball has a copy", async () => {
    const hook = 'pre-down.d/50-roost.sh'
    const script = `cd /usr/lib/NetworkManager/dispatcher.d; stat -c '%U %a %F' ${hook}
      cmp ${hook} ~/.local/share/doc/roost/examples/deploy/${hook}`
    expect(await shell('roost-user', script)).toBe('root 755 regular file\n')
  })

  test("the package has needrestart's rule as a conffile", async () => {
    expect(await shell('root', "dpkg-query -W -f '${Conffiles}' roost")).toContain('/etc/needrestart/conf.d/roost.conf')
  })

  test('a user uninstalls the tarball, and then their data, which stays while they are in the grid', async () => {
    const left = () => shell('roost-user', "cd; find . -name example -prune -o -iname '*roost*' -prune -print | sort")
    const roost = '~/.local/bin/roost'
    await expect(shell('roost-user', `${roost} uninstall`)).rejects.toThrow('add --yes')
    await expect(shell('roost-user', `${roost} uninstall --delete-data --yes`)).rejects.toThrow('still in a grid')
    const apart = `ROOST_DATA=~/apart ROOST_PORT=0 ${roost}`
    await expect(shell('roost-user', `${apart} up --detach; ${roost} uninstall --yes`)).rejects.toThrow(
      "still uses roost's files",
    )
    await shell('roost-user', `${apart} down`)
    await shell(
      'roost-user',
      `touch ~/.local/bin/other; ${roost} up --detach; ${roost} uninstall --yes; ls ~/.local/bin/other`,
    )
    expect(await left()).toBe(
      './.config/roost\n./.local/share/roost\n./.local/share/roost-hosts\n./.local/state/roost\n',
    )
    const erase = 'roost uninstall --delete-data --yes'
    await expect(shell('roost-user', `roost leave --force; ${erase}`)).rejects.toThrow('your only key')
    await shell('roost-user', `ROOST_DATA=~/apart ROOST_PORT=0 roost leave --force; rm -r ~/apart; ${erase}`)
    expect(await left()).toBe('')
  })

  test('man pages and completion are installed', async () => {
    const page = await shell('roost-user', 'man --warnings roost-service-install 2>&1')
    expect(page).toMatch(/^OPTIONS$[^]*--run-as <account>[^]*^EXAMPLES$/m)
    expect(page).not.toContain('troff:')
    const script = `. /usr/share/bash-completion/completions/roost
      test -s /usr/share/zsh/vendor-completions/_roost -a -s /usr/share/fish/vendor_completions.d/roost.fish
      COMP_WORDS=(roost service unin) COMP_CWORD=2; _roost; echo $COMPREPLY`
    expect(await shell('roost-user', script)).toBe('uninstall\n')
  })

  test('purging removes the program and its units, and keeps the data', async () => {
    const listing = 'find /etc/systemd /etc/needrestart /usr/bin /usr/lib/roost -name "roost*" || true'
    await shell('root', 'roost service install --no-start --run-as roost-user')
    expect(await shell('root', listing)).toContain('multi-user.target.wants/roost.service')
    await shell('root', documented('install', 'Remove'))
    expect(await shell('root', listing)).toBe('')
    await shell('root', `${documented('install', 'Debian and Ubuntu')}roost up --detach`)
    await expect.poll(() => shell('root', 'roost fs cat home:/file')).toBe('precious\n')
    await shell('root', 'roost down')
  })
})
