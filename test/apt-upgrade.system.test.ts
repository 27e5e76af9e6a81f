import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import manifest from '../package.json' with { type: 'json' }
import { COMMIT_FILE } from '../scripts/build/commit.ts'
import { ROOT } from '../scripts/docs/pages.ts'
import { MachineView } from './support/machine-view.ts'
import { whyUnavailable } from './support/test-cluster.ts'

test.skipIf(whyUnavailable(['apt', 'nsenter', 'ip']))(
  'apt upgrades the package, and the daemon keeps its files and its running job',
  async () => {
    const view = new MachineView()
    onTestFinished(() => view.end())
    await view.start()
    const shell = (script: string): Promise<string> => view.shell('root', script)

    await shell(`dpkg-deb --raw-extract roost_*.deb earlier
      sed -i 's/^Version: .*/&~earlier/' earlier/DEBIAN/control
      dpkg-deb --build -Znone earlier earlier.deb`)
    await shell(`apt-get install -y ./earlier.deb
      mkdir -p ~/.config/roost
      echo '{plugins: {aem: {lease: 10m}}}' >~/.config/roost/config.yaml
      roost up --detach
      roost fs create home; echo precious | roost fs put - home:/file
      echo "run: echo once >>$PWD/starts; until [ -e $PWD/gate ]; do sleep 0.2; done" | roost submit -`)
    await expect.poll(() => shell('cat starts')).toBe('once\n')

    expect(await shell('apt-get install -y ./roost_*.deb')).toMatch(/^1 upgraded, 0 newly installed/m)
    expect(await shell('dpkg --verify roost; head -1 /usr/share/doc/roost/CHANGELOG.md')).toBe('# Changelog\n')
    const build = `${manifest.version} (commit ${readFileSync(join(ROOT, COMMIT_FILE), 'utf8')})`
    expect(await shell('roost --version --verbose')).toBe(`${build}\n`)
    expect(await shell('tar -xf roost-*.tar.gz; roost-*/bin/roost --version --verbose')).toBe(`${build}\n`)

    expect(await shell('roost down; roost up --detach; roost status')).toContain(build)
    await expect.poll(() => shell('roost fs cat home:/file')).toBe('precious\n')
    expect(await shell('touch gate; roost wait @last >&2; roost down >&2; cat starts')).toBe('once\n')
  },
)
