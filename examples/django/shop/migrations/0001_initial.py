"""Creates the table of orders."""

from django.db import migrations, models  # type: ignore[import]


class Migration(migrations.Migration):  # type: ignore[misc]
    initial = True
    operations = [migrations.CreateModel("Order", [
        ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
        ("shipped", models.BooleanField(default=False))])]
