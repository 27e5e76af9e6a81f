/** PyTorch publishes its builds for each accelerator, its nightly builds and their Triton on its own site only. */

export interface Pin {
  readonly name: string
  readonly version: string
}

const SITE = 'https://download.pytorch.org/whl'
const TORCH = /^torch(vision|audio)?$/
const TRITON = /^(pytorch-triton(-rocm|-xpu)?|triton-(rocm|xpu))$/
const ACCELERATOR = /(?<=\+)(cpu|xpu|cu\d+|rocm\d+(\.\d+)*)/
const NIGHTLY = /\.dev20\d{6}/

/** Returns the page that lists a package's files, if only PyTorch's site has it. `all` are the environment's pins. */
export function pytorchPageOf(pin: Pin, all: readonly Pin[]): string | undefined {
  const name = pin.name.toLowerCase().replaceAll(/[-_.]+/g, '-')
  const isTriton = TRITON.test(name)
  if (!isTriton && !TORCH.test(name)) return undefined
  const { version } = isTriton ? (all.find((one) => one.name.toLowerCase() === 'torch') ?? pin) : pin
  const [accelerator, isNightly] = [ACCELERATOR.exec(version)?.[0], NIGHTLY.test(version)]
  if (!isTriton && !accelerator && !isNightly) return undefined
  return [SITE, isNightly && 'nightly', accelerator, `${name}/`].filter(Boolean).join('/')
}
