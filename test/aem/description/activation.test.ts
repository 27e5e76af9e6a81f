import { expect, test } from 'vitest'
import { parseJobText, type JobText } from '../../../aem/description/index.ts'
import { runText } from './run-text.ts'

function read(body: string, envFrom = 'active'): JobText {
  const overrides = envFrom ? { 'env-from': envFrom } : {}
  const text = `#!/bin/bash -e\n#SBATCH -t 1\n${body}\n`
  return parseJobText(text, 'job.sh', undefined, { directory: '/home/u/fit', env: { HOME: '/home/u' }, overrides })
}

test.each([
  ["# don't\nsource .venv/bin/activate # it's mine\ndeactivate", 'venv:/home/u/fit/.venv'],
  ['V="$HOME/my envs"\nif true; then . "${V}/a/bin/activate" 2>&1; fi', 'venv:/home/u/my envs/a'],
  ['cd .. && source v/bin/activate || exit 1', 'venv:/home/u/v'],
  ['source $SLURM_SUBMIT_DIR/v/bin/activate', 'venv:/home/u/fit/v'],
  ['module load Anaconda3/2024.02\nsource activate ml\nconda deactivate', 'conda:ml'],
  ['source $(conda info --base)/etc/profile.d/conda.sh; conda activate ${NAME:-ml}', 'conda:ml'],
  ['eval "$(micromamba shell hook -s bash)"\nmicromamba activate ./env', 'conda:/home/u/fit/env'],
  ['source ~/miniconda3/bin/activate\nconda init bash\nconda activate \\\n ml', 'conda:ml'],
  ['source /opt/conda/bin/activate ml', 'conda:ml'],
  ['conda run -n ml --no-capture-output true', 'conda:ml'],
  ['env conda run -n ml true', 'conda:ml'],
  ['bash -ec "conda activate ml && true"', 'conda:ml'],
])('finds the environment of %j, which then runs without it', (body, activates) => {
  const job = read(body)
  expect([job.script?.activates, job.notes, job.description.modules]).toEqual([activates, [], undefined])
  runText(job)
  expect(read(body, '').notes.join()).toContain('--env-from active')
  expect(read(body, '').script?.text).toContain(body)
})

test.each([
  '# conda activate ml',
  'echo "first; conda activate ml"',
  "cat <<'END' >next.sh\nconda activate ml\nEND",
  'python3 -m venv v\nsource v/bin/activate',
])('leaves %j alone', (body) => {
  expect(read(body, 'requirements.txt').script?.text).toContain(body)
  expect(read(body, '').notes).toEqual([])
})

test('keeps other modules, and refuses to guess the environment', () => {
  expect(read('module load cuda/12 python/3.11\n. v/bin/activate').description.modules?.names).toEqual(['cuda/12'])
  expect(() => read('conda activate a\nconda activate b')).toThrow(/job.sh:4:1.*line 3 activates another/)
  expect(() => read('conda activate $(cat name)')).toThrow('cannot tell which')
  runText(read('conda activate $(cat name)', 'conda:ml'))
})
