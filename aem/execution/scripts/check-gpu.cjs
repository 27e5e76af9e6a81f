// Allocates 1 MiB on a job's GPU. The last line of output is `ok`, `failed` or `untested` with a description, or else
// `calling` with the function that crashed or hung.
//
// Arguments: the path of koffi's native module, the vendor, and device files that must open.

const { closeSync, openSync, writeSync } = require('node:fs')

const [koffiPath, vendor, ...deviceFiles] = process.argv.slice(1)
const koffi = require(koffiPath)
const BYTES = 1024 ** 2

function finish(verdict, text) {
  writeSync(1, `${verdict} ${text}\n`)
  process.exit(0)
}

/** Loads the first of these libraries that exists, and returns a function that calls into it. */
function load(names) {
  const errors = []
  for (const name of names)
    try {
      return call.bind(undefined, koffi.load(name))
    } catch (error) {
      errors.push(error.message)
    }
  return finish('untested', `${names[0]}: ${errors[0]}`)
}

function call(library, name, types, ...values) {
  const run = library.func(`int ${name}(${types})`)
  writeSync(1, `calling ${name}\n`)
  const status = run(...values)
  if (status !== 0) finish('failed', `${name} returned error ${status}`)
}

function checkCuda() {
  const cuda = load(['libcuda.so.1'])
  const result = Buffer.alloc(8)
  cuda('cuInit', 'unsigned int', 0)
  cuda('cuDeviceGet', 'void *, int', result, 0)
  cuda('cuDevicePrimaryCtxRetain', 'void *, int', result, result.readInt32LE())
  cuda('cuCtxSetCurrent', 'uintptr_t', result.readBigUInt64LE())
  cuda('cuMemAlloc_v2', 'void *, size_t', result, BYTES)
  finish('ok', 'a job started CUDA and allocated memory')
}

function checkHip() {
  const names = ['', '.7', '.6', '.5'].map((version) => `libamdhip64.so${version}`)
  const hip = load([...names, ...names.map((name) => `/opt/rocm/lib/${name}`)])
  hip('hipInit', 'unsigned int', 0)
  hip('hipMalloc', 'void *, size_t', Buffer.alloc(8), BYTES)
  finish('ok', 'a job started HIP and allocated memory')
}

try {
  for (const file of deviceFiles) closeSync(openSync(file, 'r+'))
  if (vendor === 'amd') checkHip()
  else checkCuda()
} catch (error) {
  if (error.syscall === 'open') finish('failed', `a job cannot open ${error.path} (${error.code})`)
  finish('untested', error.message)
}
