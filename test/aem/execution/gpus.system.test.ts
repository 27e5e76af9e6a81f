import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { CARDS, nvidiaSmi, writeTree } from '../../support/gpus.ts'
import { Machine } from '../../support/machine.ts'
import { temporaryDirectory } from './fixture.ts'
import { isolators } from './isolators.ts'
import { makeMinimalRoot } from './minimal-root.ts'

/** Runs a command in a mount namespace whose /dev has stand-ins for two GPUs. Each is the null device. */
const WITH_DEVICES = `set -e
mount -t tmpfs -o mode=755 none "$0"
for name in null zero full random urandom tty; do touch "$0/$name"; mount --bind "/dev/$name" "$0/$name"; done
for name in nvidia0 nvidia1 nvidiactl nvmap nvhost-gpu nvhost-vi; do touch "$0/$name"; mount --bind /dev/null "$0/$name"; done
ln -s /proc/self/fd "$0/fd"
mount --rbind "$0" /dev
exec "$@"`

describe.runIf(process.getuid?.() === 0).each(isolators)('with $name', ({ name }) => {
  test('isolated units and containers get their own GPUs and the driver, and nothing else', async () => {
    const host = temporaryDirectory()
    writeTree(host, {
      'nvidia-smi': nvidiaSmi({ [CARDS]: '0, GPU-a, A10, 1024\n1, GPU-b, A100, 1024', '--version': 'smi' }),
      'libcuda.so.550.1': 'driver\n',
      'libother.so.1': '',
    })
    symlinkSync('libcuda.so.550.1', join(host, 'libcuda.so.1'))
    makeMinimalRoot(join(host, 'images/little'))
    const disableBubblewrap = name === 'unshare' ? 'mount --bind /bin/false "$(command -v bwrap)"\n' : ''
    const through = ['unshare', '--mount', 'sh', '-c', disableBubblewrap + WITH_DEVICES, temporaryDirectory()]
    const machine = new Machine({ PATH: `${host}:${process.env['PATH']}`, LD_LIBRARY_PATH: host }, through)
    onTestFinished(() => machine.end())
    machine.configure(`plugins: { aem: { copies: 1, images: ${host}/images } }`)
    await machine.up()
    const run = async (...words: string[]): Promise<string> => {
      const outcome = await machine.run('run', ...words)
      expect(outcome.status, outcome.stderr).toBe(0)
      return outcome.stdout
    }

    const look = 'echo /dev/nvidia* "[$CUDA_VISIBLE_DEVICES]"'
    const use = `${look} && echo >/dev/nvidia1 && nvidia-smi --version`
    const seen = '/dev/nvidia1 /dev/nvidiactl [0]\nsmi\n'
    const outermost = name === 'unshare' ? 'sh' : 'bwrap'
    expect(await run('--isolate', '--', `cat /proc/1/comm; ${look}`)).toBe(`${outermost}\n/dev/nvidia* []\n`)
    expect(await run('--isolate', '--gpu-model', 'a100', '--', use)).toBe(seen)
    // A Jetson's GPU needs further devices, but not its camera.
    expect(await run('--isolate', '--gpus', '1', '--', 'echo /dev/nv[hm]*')).toBe('/dev/nvhost-gpu /dev/nvmap\n')
    const libraries = 'cd "$LD_LIBRARY_PATH" && echo * && cat libcuda.so.1 && ! (echo >libcuda.so.1)'
    expect(await run('--container', 'little', '--gpu-model', 'a100', '--', `${use} && ${libraries}`)).toBe(
      `${seen}libcuda.so.1 libcuda.so.550.1\ndriver\n`,
    )
  })
})
