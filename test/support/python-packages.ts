import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** A module that writes wheels. It is also a build back end (PEP 517) that runs `build.sh` and packs its output. */
const BACK_END = `
import subprocess, zipfile

def write_wheel(directory, name, code, padding=0):
    file, info = f'{name}-1.0-py3-none-any.whl', f'{name}-1.0.dist-info'
    files = {
        f'{name}.py': code,
        f'{name}.dat': ' ' * int(padding),
        f'{info}/METADATA': f'Metadata-Version: 2.1\\nName: {name}\\nVersion: 1.0\\n',
        f'{info}/WHEEL': 'Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n',
    }
    files[f'{info}/RECORD'] = ''.join(f'{path},,\\n' for path in [*files, f'{info}/RECORD'])
    with zipfile.ZipFile(f'{directory}/{file}', 'w') as wheel:
        for path, text in files.items():
            wheel.writestr(zipfile.ZipInfo(path), text)
    return file

def build_wheel(directory, *rest, **settings):
    output = subprocess.check_output(['sh', 'build.sh'], text=True)
    return write_wheel(directory, 'built', f'print({output.strip()!r})')

build_editable = build_wheel
`

/** Writes a wheel whose module prints `output`. */
export function writeWheel(directory: string, name: string, output: string, paddingBytes = 0): void {
  mkdirSync(directory, { recursive: true })
  const words = [directory, name, `print(${JSON.stringify(output)})`, String(paddingBytes)]
  execFileSync('python3', ['-c', `${BACK_END}\nimport sys\nwrite_wheel(*sys.argv[1:])`, ...words])
}

/** Writes the source package `built`. Installing it runs `script`, and its module prints that script's output. */
export function writeSourcePackage(directory: string, script: string): void {
  mkdirSync(directory, { recursive: true })
  const system = '[build-system]\nrequires = []\nbuild-backend = "back_end"\nbackend-path = ["."]\n'
  writeFileSync(join(directory, 'pyproject.toml'), `[project]\nname = "built"\nversion = "1.0"\n${system}`)
  writeFileSync(join(directory, 'back_end.py'), BACK_END)
  writeFileSync(join(directory, 'build.sh'), script)
}
