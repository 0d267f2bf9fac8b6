// shop.mjs for TypeScript that compiles to CommonJS.
export interface Page {
  text: string;
}

const shop = import(`${process.env.SHOP}/shop.mjs`);

export const render = async (name: string): Promise<Page> => (await shop).render(name);
export const save = async (name: string, text: string): Promise<void> => (await shop).save(name, text);
export const consumeOne = async (): Promise<void> => (await shop).consumeOne();
