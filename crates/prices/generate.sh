#!/bin/sh
# Regenerates data/models.json and data/NOTICE from pinned registry packages. No code of the packages is run.
#
# For newer prices, change the date below and the versions in sources.txt.
set -eu
DATE=2027-01-03

cd "$(dirname "$0")"
GENAI=$(sed -n 's/^genai-prices==//p' sources.txt)
LITELLM=$(sed -n 's/^litellm==//p' sources.txt)
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

python3 -m pip download --quiet --no-deps --only-binary :all: --dest "$work" -r sources.txt
for wheel in "$work"/*.whl; do python3 -m zipfile --extract "$wheel" "$work"; done
python3 genai_json.py "$work/genai_prices/data.py" "$work/genai.json"

cargo run --quiet -p quorate-prices --example generate -- \
    "$work/genai.json" "$work/litellm/model_prices_and_context_window_backup.json" \
    data/models.json "$DATE" "genai-prices $GENAI" "litellm $LITELLM"

{
    printf 'models.json is derived from the data of two packages, under these licences.\n'
    printf '\n== genai-prices %s (https://github.com/pydantic/genai-prices) ==\n\n' "$GENAI"
    cat "$work/genai_prices-$GENAI.dist-info/licenses/LICENSE"
    printf '\n== litellm %s (https://github.com/BerriAI/litellm) ==\n\n' "$LITELLM"
    cat "$work/litellm-$LITELLM.dist-info/licenses/LICENSE"
} > data/NOTICE
