from django.db import models


class Page(models.Model):
    name = models.TextField(primary_key=True)
    text = models.TextField()
