// The control that names the model behind a deployment.

import { get, items, path } from "../api.js";
import { h, update } from "../dom.js";
import { idOf, labelled, textInput } from "./inputs.js";

/** @import { Layout } from "./slot.js" */

/**
 * Returns the catalogue's names at a provider's vendor, or at the vendor that the text begins with.
 * @type {(provider: string | undefined, start: string) => Promise<string[]>}
 */
async function suggestions(provider, start) {
  const vendors = (await items("/vendors")).filter((vendor) => !vendor.self_hosted).map(({ name }) => name);
  const namesAt = async (/** @type {string} */ vendor) =>
    (await items(path("/vendors/{name}/models", vendor))).map(({ id }) => id);
  const own = provider && (await get(path("/providers/{name}", provider))).vendor;
  const names = own && vendors.includes(own) ? await namesAt(own) : vendors.map((vendor) => `${vendor}/`);
  return vendors.includes(start) ? [...(await namesAt(start)).map((id) => `${start}/${id}`), ...names] : names;
}

/** @type {Layout} */
export const BASE_MODEL = {
  label: "Base model",
  unset: "The same name",
  hint: "If the name at the provider is your own, such as an Azure deployment or a Bedrock profile, choose the model behind it. That gives it its prices, limits and request rules.",
  control(slot) {
    const [input, list] = [textInput(slot), h("datalist", { id: `${idOf(slot)}-suggestions` })];
    input.setAttribute("list", list.id);
    /** @type {string | undefined} */
    let suggestedFor;
    const suggest = async () => {
      const [provider, start] = [slot.parent?.value?.provider, /^(.*?)\//.exec(slot.value ?? "")?.[1] ?? ""];
      const wanted = `${provider} ${start}`;
      if (wanted === suggestedFor) return;
      suggestedFor = wanted;
      const options = [...new Set(await suggestions(provider, start))].map((value) => h("option", { value }));
      if (wanted === suggestedFor) update(list, options);
    };
    // The box takes any text, so it works without suggestions.
    for (const event of ["focus", "input"]) input.addEventListener(event, () => suggest().catch(() => {}));
    return labelled(slot, input, list);
  },
};
