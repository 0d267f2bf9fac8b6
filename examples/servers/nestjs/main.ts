// A job and a cache in NestJS.
import { Body, Controller, Get, Injectable, Module, Param, Put } from "@nestjs/common";
import type { BeforeApplicationShutdown, OnApplicationBootstrap, OnApplicationShutdown, OnModuleInit } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import type { NestExpressApplication } from "@nestjs/platform-express";
import { connect, type Cache, type Cluster, type Job } from "cserf";
import { LRUCache } from "lru-cache";
import { consumeOne, render, save, type Page } from "./shop.js";

@Injectable()
class ClusterService implements OnModuleInit, OnApplicationBootstrap, BeforeApplicationShutdown, OnApplicationShutdown {
  pages!: Cache<Page>;
  private cluster!: Cluster;
  private job?: Job;

  async onModuleInit() {
    this.cluster = await connect();
    this.pages = this.cluster.cache("pages", new LRUCache<string, Page>({ max: 10_000, ttl: 600_000 }));
  }

  /** Every module is ready by now, so the job can use any of them. */
  onApplicationBootstrap() {
    this.job = this.cluster.job("consumer", async (signal) => {
      while (!signal.aborted) await consumeOne();
    });
  }

  /** Stops the job before the port closes, and before other modules close their databases in onApplicationShutdown. */
  async beforeApplicationShutdown() {
    await this.job?.close();
  }

  /** Only this hook runs after the last request, which may still have to invalidate. */
  async onApplicationShutdown() {
    await this.cluster.close();
  }
}

@Controller("pages")
class PagesController {
  constructor(private readonly service: ClusterService) {}

  @Get(":name")
  get(@Param("name") name: string) {
    return this.service.pages.get(name, () => render(name));
  }

  @Put(":name")
  async put(@Param("name") name: string, @Body() text: string) {
    await save(name, text);
    await this.service.pages.invalidate(name);
  }
}

@Module({ controllers: [PagesController], providers: [ClusterService] })
class AppModule {}

async function bootstrap() {
  const app = await NestFactory.create<NestExpressApplication>(AppModule);
  app.useBodyParser("text");
  app.enableShutdownHooks(); // Without this, NestJS calls neither hook for the shutdown.
  await app.listen(process.env.PORT ?? 8080);
}

void bootstrap();
